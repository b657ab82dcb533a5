// Rejects a Node.js release that is too old. Uses only syntax that old releases can parse.
module.exports = function requireSupportedNode() {
  const [major, minor] = process.versions.node.split('.').map(Number);
  if (major > 20 || (major === 20 && minor >= 12)) return;
  console.error(
    `Barnabas needs Node.js 20.12 or later, but this is ${process.versions.node}. Install the current LTS release.`,
  );
  process.exit(1);
};
