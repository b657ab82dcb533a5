/** Shows JSON indented, highlighted and foldable. It works on the tokens of the text, so numbers keep all their digits. */
import { element } from './elements.js';

const TOKEN = /"[^"\\]*(?:\\.[^"\\]*)*"|[{}[\],:]|[^\s{}[\],:]+/g;
/** Beyond these limits the page would become slow, and the value is shown as plain text. */
const MAX_TOKENS = 100_000;
const MAX_DEPTH = 100;
const CLOSING = { '{': '}', '[': ']' };

/** Returns undefined for text that is not a JSON object or array. The element's textContent is the whole value. */
export function jsonView(text) {
  if (!/^\s*[[{]/.test(text)) return undefined;
  try {
    JSON.parse(text);
  } catch {
    return undefined;
  }
  const tokens = text.match(TOKEN);
  if (tokens.length > MAX_TOKENS) return undefined;
  const open = [element('code', { class: 'json' })];
  const newLine = () => `\n${'  '.repeat(open.length - 1)}`;
  for (let index = 0; index < tokens.length; index++) {
    const [token, next, parent] = [tokens[index], tokens[index + 1], open.at(-1)];
    if (Object.hasOwn(CLOSING, token) && next === CLOSING[token]) parent.append(token + tokens[++index]);
    else if (Object.hasOwn(CLOSING, token)) {
      if (open.length > MAX_DEPTH) return undefined;
      const content = element('span');
      open.push(content);
      content.append(newLine());
      parent.append(foldButton(token, content), content);
    } else if (token === '}' || token === ']') {
      open.pop();
      parent.append(newLine());
      open.at(-1).append(token);
    } else if (token === ',') parent.append(`,${newLine()}`);
    else if (token === ':') parent.append(': ');
    else parent.append(scalar(token, next === ':'));
  }
  return open[0];
}

function scalar(token, isName) {
  if (token.startsWith('"')) {
    return element('span', { class: isName ? 'json-name' : 'json-text' }, JSON.stringify(JSON.parse(token)));
  }
  return element('span', { class: /^[-\d]/.test(token) ? 'json-number' : 'json-word' }, token);
}

function foldButton(bracket, content) {
  const toggle = () => {
    content.hidden = !content.hidden;
    toggleButton.setAttribute('aria-expanded', String(!content.hidden));
  };
  const label = bracket === '{' ? 'Collapse object' : 'Collapse array';
  const attributes = { type: 'button', class: 'fold', 'aria-expanded': 'true', 'aria-label': label, click: toggle };
  const toggleButton = element('button', attributes, bracket);
  return toggleButton;
}
