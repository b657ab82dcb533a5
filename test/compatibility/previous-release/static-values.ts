/** Computes the possible values of expressions that consist of literals, constants, conditions and function results. */
import ts from 'typescript';
import { descendants } from './typescript-program.js';
import type { TypeScriptProgram } from './typescript-program.js';

/** Stands for a value that is known only at run time. */
export const UNKNOWN = '…';

export interface StringList {
  readonly items: readonly string[];
  /** The source text of the conditions that select this list. */
  readonly conditions: string;
}

interface Alternative {
  readonly node: ts.Node;
  readonly conditions: string;
}

/** Ends the evaluation of a recursive function. */
const MAX_DEPTH = 20;

export class Evaluator {
  readonly #program: TypeScriptProgram;
  readonly #calls: readonly ts.CallExpression[];
  /** The call that is being evaluated, for each function. Without one, a parameter has the values of all calls. */
  readonly #activeCalls = new Map<ts.Node, ts.CallExpression>();

  constructor(program: TypeScriptProgram, calls: readonly ts.CallExpression[]) {
    this.#program = program;
    this.#calls = calls;
  }

  /** Applies `read` to each expression that the expression can stand for, with the arguments of the call that returns it. */
  map<T>(expression: ts.Node, read: (node: ts.Node) => T[]): T[] {
    if (ts.isCallExpression(expression) && ts.isIdentifier(expression.expression)) {
      return this.#alternativesOf(expression.expression).flatMap(({ node: callee }) => {
        this.#activeCalls.set(callee, expression);
        const values = resultsOf(callee).flatMap((result) => this.map(result, read));
        this.#activeCalls.delete(callee);
        return values;
      });
    }
    const declaration = ts.isIdentifier(expression) ? this.#program.declarationOf(expression) : undefined;
    const values = declaration === undefined ? [] : this.#assignedTo(declaration);
    return values.length === 0 ? read(expression) : values.flatMap((value) => this.map(value, read));
  }

  stringsOf(expression: ts.Node): string[] {
    return this.#alternativesOf(expression).flatMap(({ node }) => {
      if (ts.isStringLiteralLike(node) || ts.isNumericLiteral(node)) return [node.text];
      if (!ts.isTemplateExpression(node)) return [UNKNOWN];
      return [[node.head, ...node.templateSpans.map(({ literal }) => literal)].map(({ text }) => text).join(UNKNOWN)];
    });
  }

  /** Returns the possible values of the first argument, which is an array of strings. */
  firstArgumentOf({ arguments: [first] }: ts.CallExpression): StringList[] {
    if (first === undefined) return [];
    const values = ts.isSpreadElement(first) ? this.#elementOf(first.expression, 0, 0) : this.#alternativesOf(first);
    return values.flatMap((value) => this.#listsOf(value));
  }

  #listsOf({ node, conditions }: Alternative): StringList[] {
    if (!ts.isArrayLiteralExpression(node)) return [{ items: this.#keysOf(node) ?? [UNKNOWN], conditions }];
    let lists: StringList[] = [{ items: [], conditions }];
    for (const element of node.elements) {
      const parts = ts.isSpreadElement(element)
        ? this.#alternativesOf(element.expression).flatMap((value) => this.#listsOf(value))
        : this.#alternativesOf(element).map((value) => ({ ...value, items: this.stringsOf(value.node) }));
      lists = lists.flatMap((list) =>
        parts.map((part) => ({ items: [...list.items, ...part.items], conditions: list.conditions + part.conditions })),
      );
    }
    return lists;
  }

  /** For `Object.entries(value).map(…)`, returns the properties of the value's type. */
  #keysOf(node: ts.Node): string[] | undefined {
    if (!ts.isCallExpression(node) || !ts.isPropertyAccessExpression(node.expression)) return undefined;
    const source = this.#alternativesOf(node.expression.expression)[0]?.node ?? node;
    const isEntries = ts.isCallExpression(source) && source.expression.getText() === 'Object.entries';
    const object = isEntries ? source.arguments[0] : undefined;
    const keys = object && this.#program.checker.getTypeAtLocation(object).getProperties();
    return keys?.length ? keys.map(({ name }) => name) : undefined;
  }

  /** Returns the initializer of a variable, the elements that a loop assigns to it, or the arguments for a parameter. */
  #assignedTo(declaration: ts.Declaration): readonly ts.Node[] {
    if (ts.isVariableDeclaration(declaration)) {
      if (declaration.initializer !== undefined) return [declaration.initializer];
      const loop = declaration.parent.parent;
      const arrays = ts.isForOfStatement(loop) ? this.#alternativesOf(loop.expression) : [];
      return arrays.flatMap(({ node }) => (ts.isArrayLiteralExpression(node) ? node.elements : []));
    }
    if (!ts.isParameter(declaration)) return [];
    const { parent: owner } = declaration;
    const named = ts.isArrowFunction(owner) ? owner.parent : owner;
    const name = (named as ts.NamedDeclaration).name?.getText();
    const isCallOfOwner = ({ expression }: ts.CallExpression): boolean =>
      ts.isIdentifier(expression) && expression.text === name && this.#program.declarationOf(expression) === named;
    const active = this.#activeCalls.get(owner);
    const calls = active === undefined ? this.#calls.filter(isCallOfOwner) : [active];
    return calls.flatMap((call) => call.arguments[owner.parameters.indexOf(declaration)] ?? []);
  }

  #elementOf(array: ts.Node, index: number, depth: number): Alternative[] {
    return this.#alternativesOf(array, '', depth).flatMap(({ node, conditions }) => {
      const element = ts.isArrayLiteralExpression(node) ? node.elements[index] : undefined;
      return element === undefined ? [{ node, conditions }] : this.#alternativesOf(element, conditions, depth);
    });
  }

  /** Returns the expressions that an expression can stand for, simplified as far as possible. */
  #alternativesOf(node: ts.Node, conditions = '', depth = 0): Alternative[] {
    const follow = (next: ts.Node, more = '') => this.#alternativesOf(next, conditions + more, depth + 1);
    if (depth > MAX_DEPTH) return [{ node, conditions }];
    if (ts.isParenthesizedExpression(node) || ts.isAsExpression(node)) return follow(node.expression);
    if (ts.isConditionalExpression(node)) {
      return [node.whenTrue, node.whenFalse].flatMap((branch) => follow(branch, ` ${node.condition.getText()}`));
    }
    if (ts.isCallExpression(node) && ts.isIdentifier(node.expression)) {
      const results = follow(node.expression).flatMap((callee) =>
        resultsOf(callee.node).flatMap((result) => follow(result, callee.conditions)),
      );
      if (results.length > 0) return results;
    }
    const declaration = ts.isIdentifier(node) ? this.#program.declarationOf(node) : undefined;
    if (declaration === undefined) return [{ node, conditions }];
    const values = this.#assignedTo(declaration);
    if (values.length > 0) return values.flatMap((value) => follow(value));
    if (ts.isBindingElement(declaration) && ts.isArrayBindingPattern(declaration.parent)) {
      const { elements, parent: variable } = declaration.parent;
      if (variable.initializer) return this.#elementOf(variable.initializer, elements.indexOf(declaration), depth + 1);
    }
    return [{ node: declaration, conditions }];
  }
}

/** Returns the expressions that a function returns. */
function resultsOf(node: ts.Node): ts.Node[] {
  const body = ts.isFunctionDeclaration(node) || ts.isArrowFunction(node) ? node.body : undefined;
  if (body === undefined) return [];
  if (!ts.isBlock(body)) return [body];
  return descendants(body, ts.isFunctionLike)
    .filter(ts.isReturnStatement)
    .flatMap(({ expression }) => expression ?? []);
}
