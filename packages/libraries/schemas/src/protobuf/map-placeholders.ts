/**
 * Keeps the message indexes of a descriptor valid for the text that the registry stores.
 *
 * An index counts the messages that the registered text declares. A compiler also generates a nested entry type for
 * each map field, and serializers that register a descriptor count those too. So the text of a descriptor declares an
 * empty placeholder message for each entry type that precedes a nested message. Readers need no knowledge of this.
 */
import type { ProtoMessage } from './proto-file.js';

const SUFFIX = '_IndexPlaceholder';

export function placeholderFor(entryName: string): ProtoMessage {
  return {
    name: entryName + SUFFIX,
    fields: [],
    messages: [],
    enums: [],
    reserved: [],
    extensionRanges: [],
    options: {},
  };
}

export const isPlaceholder = ({ name, fields }: ProtoMessage): boolean => name.endsWith(SUFFIX) && fields.length === 0;

export function withoutPlaceholders<Scope extends Pick<ProtoMessage, 'messages'>>(scope: Scope): Scope {
  return { ...scope, messages: scope.messages.filter((message) => !isPlaceholder(message)).map(withoutPlaceholders) };
}
