// Reads TEST_PATCHES, the switch for all patches of Jest that make tests faster. CONTRIBUTING.md lists them.
const { TEST_PATCHES = 'on' } = process.env;
if (TEST_PATCHES !== 'on' && TEST_PATCHES !== 'off') {
  throw new Error(`TEST_PATCHES is "${TEST_PATCHES}". Set it to "on" or "off".`);
}

module.exports = { isPatched: TEST_PATCHES === 'on' };
