/** `barnabas apply` and `barnabas diff`: prints the plans and results of @barnabas/state as text or JSON. */
import { applyDeclared, readDocuments } from '@barnabas/state';
import type { ApplyOptions, Outcome, ReadDocuments } from '@barnabas/state';
import type { Action, CommandContext } from '../../context/command-context.js';
import { connectorsAt } from './connect-target.js';
import { readFiles, sourcesOf } from './document-files.js';
import { CliError, EXIT_FAILED } from '../../terminal/errors.js';
import { printable } from '../../terminal/printable.js';
import { needsConfirmation } from '../../context/confirm.js';
import type { ConfirmFlags } from '../../context/confirm.js';
import { confirmRecordLoss } from '../../retention/retention-loss.js';
import type { ConfigChange } from '../../retention/retention-loss.js';
import { noteRetention } from '../../retention/retention-description.js';

interface Flags extends ConfirmFlags {
  readonly filename: readonly string[];
  readonly dryRun?: boolean;
  readonly prune?: boolean;
  readonly deleteRecords?: boolean;
  readonly resetPasswords?: boolean;
  readonly owner: string;
  readonly connectUrl: string;
}

export const apply: Action<Flags> = async (context, _args, flags) => {
  const { outcomes, problems, hasFailed } = await run(context, flags, flags.dryRun === true);
  if (!context.json) context.output.line(summaryOf(outcomes, problems, flags.dryRun === true));
  return hasFailed ? EXIT_FAILED : undefined;
};

export const diff: Action<Flags> = async (context, _args, flags) => {
  const { outcomes, hasFailed } = await run(context, flags, true);
  const isDifferent = outcomes.some(isChange);
  if (!context.json && !isDifferent && !hasFailed) context.note('the cluster matches the documents');
  return isDifferent || hasFailed ? EXIT_FAILED : undefined;
};

async function run(context: CommandContext, flags: Flags, dryRun: boolean) {
  const { texts, omissions } = await readFiles(context, flags.filename);
  const documents = readDocuments(texts);
  const { declared, problems } = documents;
  if (declared.length + problems.length === 0) throw noDeclarationsError(flags.filename, documents);
  const report = (text: string) => (context.json ? undefined : context.note(text));
  for (const { where, object, text } of problems) {
    report(`${where}: ${object === undefined ? '' : `${object}: `}${text}`);
  }
  // An unreadable document would look like an object that is no longer declared.
  const prune = flags.prune === true && problems.length === 0;
  if (prune !== (flags.prune === true)) report('pruning was skipped because some documents are invalid');
  const outcomes: Outcome[] = [];
  const connectors = connectorsAt(flags.connectUrl);
  await context.withClient(async (client) => {
    const options = {
      dryRun,
      prune,
      lookalikes: documents.lookalikes,
      omissions,
      owner: flags.owner,
      sourcesOf: sourcesOf(context, documents),
      mayDeleteRecords: flags.deleteRecords === true,
      resetPasswords: flags.resetPasswords === true,
    };
    const target = { client, connectors };
    if (!dryRun && needsConfirmation(context, flags)) {
      const changes: ConfigChange[] = [];
      const onSteps: ApplyOptions['onSteps'] = (_, steps) =>
        changes.push(...steps.filter((step) => step.do === 'alterConfigs'));
      for await (const _ of applyDeclared(target, declared, { ...options, dryRun: true, prune: false, onSteps }));
      await confirmRecordLoss(context, client.admin(), flags, changes);
    }
    const onSteps: ApplyOptions['onSteps'] = ({ kind, name }, steps) => {
      const titled = { json: context.json, note: (text: string) => context.note(`${kind} ${name}: ${text}`) };
      for (const step of steps) {
        if (step.do === 'createTopic') noteRetention(titled, step.topic.configs ?? {});
        else if (step.do === 'alterConfigs') noteRetention(titled, step.ops);
      }
    };
    for await (const outcome of applyDeclared(target, declared, { ...options, onSteps })) {
      outcomes.push(outcome);
      if (!context.json) show(context, outcome, dryRun);
    }
  });
  if (context.json) context.output.json({ dryRun, objects: outcomes, problems });
  return { outcomes, problems, hasFailed: problems.length > 0 || outcomes.some(({ result }) => result === 'failed') };
}

const isChange = ({ result }: Outcome): boolean => result !== 'unchanged' && result !== 'failed';
const CHANGE_SYMBOLS = { created: '+', changed: '~', deleted: '-', unchanged: '=', failed: '!' } as const;

function show({ output, note }: CommandContext, outcome: Outcome, dryRun: boolean): void {
  const { kind, name, where, result, changes, notes, errors } = outcome;
  const title = `${kind} ${name}`;
  const label = where === undefined ? title : `${where}: ${title}`;
  // Errors from Connect workers can span several lines.
  for (const error of errors) note(printable(`${label}: ${error.trim().replaceAll(/\s*\n\s*/g, '; ')}`));
  for (const text of notes) note(`${label}: ${text}`);
  const details = result === 'deleted' ? '' : changes.join('; ');
  if (dryRun && isChange(outcome))
    output.line(`${CHANGE_SYMBOLS[result]} ${title}${details === '' ? '' : `: ${details}`}`);
  else if (!dryRun && result !== 'failed') {
    output.line(`${title} ${result}${details === '' ? '' : `: ${details}`}`);
  }
}

function summaryOf(outcomes: readonly Outcome[], problems: ReadDocuments['problems'], dryRun: boolean): string {
  const counts = (['created', 'changed', 'deleted', 'unchanged', 'failed'] as const).flatMap((result) => {
    const count = outcomes.filter((outcome) => outcome.result === result).length;
    return count === 0 ? [] : [`${count} ${result}`];
  });
  if (problems.length > 0) counts.push(`${problems.length} invalid`);
  if (!outcomes.some(isChange)) return `nothing ${dryRun ? 'would change' : 'changed'}: ${counts.join(', ')}`;
  return `${dryRun ? 'dry run: ' : ''}${counts.join(', ')}`;
}

function noDeclarationsError(names: readonly string[], { others }: ReadDocuments): CliError {
  const found = others.length === 0 ? 'no documents found' : `found only unrelated documents, such as ${others[0]}`;
  return new CliError(`${names.join(', ')}: ${found}. Barnabas documents have "apiVersion: barnabas.internal/v1".`);
}
