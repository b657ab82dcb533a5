// Tests break things on purpose: what clients without a logger say of that is no news.
const { warn } = console;
console.warn = (...said) => {
  if (!String(said[0]).startsWith('barnabas: ')) warn(...said);
};
