/** Sends port cases to a node one at a time, and checks its response, log and cost after each. Restarts a dead node. */
import { until } from '../../support/until.js';
import { checkCost, PROGRAMMING_ERROR } from './checkers.js';
import type { Cases, Finding, Result } from './checkers.js';
import { Mutator } from './mutator.js';
import { describeInput } from './parser-runner.js';
import { PORT_TARGETS } from './port-targets.js';
import { ProbedNode } from './probed-node.js';
import type { Request } from './probed-node.js';

const WAIT_MS = 250;
/** Used until a target's first accepted request, so that a slow machine cannot cause every request to be cancelled. */
const FIRST_WAIT_MS = 3_000;
const isBug = (line: string): boolean => /unexpected error|invariant/i.test(line) || PROGRAMMING_ERROR.test(line);

export class PortRunner {
  /** The CPU time of the nodes that have been closed. */
  cpuMs = 0;
  #node: ProbedNode | undefined;

  async run(cases: Cases): Promise<Result> {
    const result: Result = { accepted: 0, findings: [] };
    const target = PORT_TARGETS[cases.target];
    for (let index = cases.from; index < cases.to && target !== undefined; index++) {
      const node = (this.#node ??= await ProbedNode.start());
      const request = target(Mutator.of(cases.seed, cases.target, index), node.topicId);
      for (const finding of await this.#check(node, request, cases, index, result)) {
        const detail = `${finding.detail}\n    ${request.port} ${describeInput(request.name)} ${describeInput(request.body)}`;
        result.findings.push({ ...finding, detail });
      }
    }
    return result;
  }

  async #check(node: ProbedNode, request: Request, cases: Cases, index: number, result: Result): Promise<Finding[]> {
    if (cases.bug !== undefined) await node.read(cases.bug);
    const waitMs = result.accepted === 0 ? FIRST_WAIT_MS : WAIT_MS;
    const { status, body } = await node.send(request, cases.bug === undefined ? waitMs : undefined);
    if (status === 'accepted') result.accepted++;
    const reading = await node.read();
    if (reading === undefined) {
      const detail = await node.failure();
      await this.close();
      return [{ checker: 'crash', index, detail }];
    }
    const errors = node.newLogLines().filter(isBug);
    // The log arrives through a pipe, so a line may be reported with a later case. An injected bug has no later case.
    if (cases.bug === 'exception')
      await until(() => errors.push(...node.newLogLines().filter(isBug)) > 0, 'the error is logged');
    const text = body.toString('latin1');
    if (status === 'internal error' || PROGRAMMING_ERROR.test(text)) errors.push(JSON.stringify(text.slice(-300)));
    const exceptions = errors.map((error): Finding => ({ checker: 'exception', index, detail: error.slice(0, 900) }));
    return [...exceptions, ...checkCost(cases, index, reading.longestTurnMs, reading.growthBytes)];
  }

  async close(): Promise<void> {
    this.cpuMs += this.#node?.cpuMs ?? 0;
    await this.#node?.close();
    this.#node = undefined;
  }
}
