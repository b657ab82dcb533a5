// The page of commands, from the definitions behind `barnabas --help`.
import { code, page, prose, table } from './markdown.mjs';

function optionsOf(command, help) {
  const options = help.visibleOptions(command).filter(({ long }) => long !== '--help');
  return [
    ...help
      .visibleArguments(command)
      .map((argument) => [code(argument.name()), prose(help.argumentDescription(argument))]),
    ...options.map((option) => [code(option.flags), prose(help.optionDescription(option))]),
  ];
}

function sectionsOf(command, name, depth) {
  const help = command.createHelp();
  const subcommands = help.visibleCommands(command);
  return [
    `${'#'.repeat(Math.min(depth, 3))} ${name}`,
    prose(command.description()),
    subcommands.length === 0 ? `\`\`\`text\n${name} ${command.usage()}\n\`\`\`` : '',
    table(['Argument or option', 'Description'], optionsOf(command, help)),
    subcommands.map((subcommand) => sectionsOf(subcommand, `${name} ${subcommand.name()}`, depth + 1)),
  ];
}

export function commandsPage(load) {
  const ignore = () => {};
  const program = load('packages/tools/cli', 'program').createProgram({
    version: '',
    run: () => ignore,
    writeOut: ignore,
    writeError: ignore,
    json: false,
  });
  const help = program.createHelp();
  return page(
    'Commands',
    'See [Command line](../cli.md) for an introduction. `barnabas COMMAND --help` also shows examples.',
    '## Global options',
    table(['Option', 'Description'], optionsOf(program, help)),
    help.visibleCommands(program).map((command) => sectionsOf(command, `barnabas ${command.name()}`, 2)),
  );
}
