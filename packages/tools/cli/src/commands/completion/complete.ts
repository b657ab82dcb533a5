/** Computes the completions for a command line from the command definitions. Pure. */
import type { Argument, Command, Option } from 'commander';

interface Candidate {
  readonly value: string;
  readonly description: string;
}

/** Completion sources that are looked up at runtime. */
export type CompletionSource =
  | 'files'
  | 'topics'
  | 'groups'
  | 'brokers'
  | 'services'
  | 'subscriptions'
  | 'profiles'
  | 'explained';

export interface Completion {
  readonly candidates: readonly Candidate[];
  readonly wanted: CompletionSource | undefined;
  /** Connection options found in the preceding words. */
  readonly bootstrap: string | undefined;
  readonly profile: string | undefined;
}

/** `words` are the arguments after the program name. The last one is being typed, and may be empty. */
export function complete(program: Command, words: readonly string[]): Completion {
  const typed = words.at(-1) ?? '';
  const given = new Map<string, string>();
  let command = program;
  let pending: Option | undefined;
  let operands = 0;
  for (const word of words.slice(0, -1)) {
    if (pending !== undefined) {
      given.set(pending.name(), word);
      pending = undefined;
    } else if (word.startsWith('-')) {
      const option = optionsOf(command).find(({ short, long }) => short === word || long === word);
      if (option?.required === true) pending = option;
    } else {
      const next = operands === 0 ? command.commands.find((candidate) => candidate.name() === word) : undefined;
      if (next === undefined) operands += 1;
      else command = next;
    }
  }
  const place = { bootstrap: given.get('bootstrap'), profile: given.get('profile') };
  const matchingCandidates = (all: readonly Candidate[]) => all.filter(({ value }) => value.startsWith(typed));
  if (pending !== undefined) {
    const choices = (pending.argChoices ?? []).map((value) => ({ value, description: '' }));
    return { candidates: matchingCandidates(choices), wanted: sourceOf(pending.name(), command), ...place };
  }
  if (typed.startsWith('-')) {
    const options = optionsOf(command).filter(({ hidden }) => !hidden);
    const candidates = options.map((option) => ({
      value: option.long ?? option.flags,
      description: option.description,
    }));
    return {
      candidates: matchingCandidates([...candidates, { value: '--help', description: 'show help' }]),
      wanted: undefined,
      ...place,
    };
  }
  const subcommands = operands === 0 ? command.createHelp().visibleCommands(command) : [];
  if (subcommands.length > 0) {
    const candidates = subcommands.map((item) => ({ value: item.name(), description: item.description() }));
    return { candidates: matchingCandidates(candidates), wanted: undefined, ...place };
  }
  const argument = argumentAt(command, operands);
  const choices = (argument?.argChoices ?? []).map((value) => ({ value, description: '' }));
  return { candidates: matchingCandidates(choices), wanted: argument && sourceOf(argument.name(), command), ...place };
}

function argumentAt({ registeredArguments }: Command, index: number): Argument | undefined {
  const last = registeredArguments.at(-1);
  return registeredArguments[index] ?? (last?.variadic === true ? last : undefined);
}

function optionsOf(command: Command): readonly Option[] {
  return command.parent === null ? command.options : [...command.options, ...optionsOf(command.parent)];
}

const SOURCES: Readonly<Record<string, CompletionSource>> = {
  topic: 'topics',
  group: 'groups',
  broker: 'brokers',
  brokers: 'brokers',
  profile: 'profiles',
  config: 'files',
  plan: 'files',
  backup: 'files',
  directory: 'files',
  'from-file': 'files',
  'data-dir': 'files',
  'proto-files': 'files',
  'proto-path': 'files',
  'signing-secret-file': 'files',
};

/** Selects the completion source by option or argument name. For `name` and `config`, it depends on the command. */
function sourceOf(name: string, command: Command): CompletionSource | undefined {
  if (command.name() === 'explain') return 'explained';
  const group = command.parent?.name();
  if (name === 'name' && (group === 'services' || group === 'subscriptions'))
    return command.name() === 'create' ? undefined : group;
  if (name === 'name')
    return group === 'topics' && command.name() !== 'create' ? 'topics' : group === 'profiles' ? 'profiles' : undefined;
  if (name === 'config' && group === 'topics') return undefined;
  return Object.hasOwn(SOURCES, name) ? SOURCES[name] : undefined;
}
