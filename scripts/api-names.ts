/**
 * The names that a program can use in a package, as paths: an export, then properties, parameters and results.
 * `openBroker (0) limits frameMax` is an option, and `openBroker () close` is a method of the result.
 */
import { readdirSync } from "node:fs";
import { join } from "node:path";
import ts from "typescript-5.9";
import { LAYERS } from "./workspace.mjs";

/** The most steps in a recorded path. */
const MAX_PATH_LENGTH = 6;
const PRIMITIVES = {
  string: ts.TypeFlags.StringLike,
  number: ts.TypeFlags.NumberLike,
  boolean: ts.TypeFlags.BooleanLike,
};

/** The public names of the packages in one checkout, read from their sources. */
export class ApiNames {
  readonly #entries = new Map<string, string>();
  readonly #program: ts.Program;
  readonly #checker: ts.TypeChecker;

  constructor(checkout: string) {
    for (const group of ["apps", "packages"])
      for (const name of readdirSync(join(checkout, group)).filter((each) => !LAYERS.includes(each)))
        this.#entries.set(name, join(checkout, group, name, "src/index.ts"));
    this.#program = ts.createProgram([...this.#entries.values()], {
      module: ts.ModuleKind.NodeNext,
      target: ts.ScriptTarget.ES2023,
      lib: ["lib.es2023.d.ts"],
      customConditions: ["@amqp/source"],
      strict: true,
    });
    this.#checker = this.#program.getTypeChecker();
  }

  /** Lines of the form `package path: name name`. A type's members are listed once, under its shortest path. */
  list(): string[] {
    const lines: string[] = [];
    for (const name of this.#entries.keys()) {
      const seen = new Set<ts.Type>();
      const pending = [{ path: [name], members: this.#exports(name) }];
      for (const { path, members } of pending) {
        if (members.size > 0) lines.push(`${path.join(" ")}: ${[...members.keys()].sort().join(" ")}`);
        if (path.length === MAX_PATH_LENGTH) continue;
        for (const [step, types] of members) {
          const unseen = types.filter((type) => !seen.has(type));
          for (const type of unseen) seen.add(type);
          pending.push({ path: [...path, step], members: this.#members(unseen) });
        }
      }
    }
    return lines.sort();
  }

  /** The paths in another checkout's `list()` that do not exist in this one. */
  missing(lines: readonly string[]): string[] {
    return lines.flatMap((line) => {
      const [path = "", names = ""] = line.split(": ");
      const [name = "", ...steps] = path.split(" ");
      const members = steps.reduce((found, step) => this.#members(found.get(step) ?? []), this.#exports(name));
      return names.split(" ").flatMap((member) => (members.has(member) ? [] : [`${path} ${member}`]));
    });
  }

  /** Values by their name and types as `type:Name`, so that a class cannot become a mere type unnoticed. */
  #exports(name: string): Map<string, ts.Type[]> {
    const checker = this.#checker;
    const file = this.#program.getSourceFile(this.#entries.get(name) ?? "");
    const module = file && checker.getSymbolAtLocation(file);
    const found = new Map<string, ts.Type[]>();
    for (const alias of module ? checker.getExportsOfModule(module) : []) {
      const symbol = alias.flags & ts.SymbolFlags.Alias ? checker.getAliasedSymbol(alias) : alias;
      if (symbol.flags & ts.SymbolFlags.Type)
        found.set(`type:${alias.name}`, this.#variants(checker.getDeclaredTypeOfSymbol(symbol)));
      if (symbol.flags & ts.SymbolFlags.Value && !alias.declarations?.some(ts.isTypeOnlyExportDeclaration))
        found.set(alias.name, this.#variants(checker.getTypeOfSymbol(symbol)));
    }
    return found;
  }

  /** Unwraps unions, promises and arrays. */
  #variants(type: ts.Type, seen = new Set<ts.Type>()): ts.Type[] {
    if (seen.has(type)) return [];
    seen.add(type);
    if (type.isUnion()) return type.types.flatMap((each) => this.#variants(each, seen));
    if (this.#checker.isArrayType(type) || type.symbol?.name === "Promise")
      return this.#checker.getTypeArguments(type as ts.TypeReference).flatMap((each) => this.#variants(each, seen));
    return [type];
  }

  #members(types: readonly ts.Type[]): Map<string, ts.Type[]> {
    const found = new Map<string, ts.Type[]>();
    const add = (step: string, type: ts.Type): void => {
      const variants = this.#variants(type);
      found.set(step, [...(found.get(step) ?? []), ...variants]);
      // A parameter also keeps the primitive types that it accepts.
      if (!/^\(\d/.test(step)) return;
      for (const [name, flags] of Object.entries(PRIMITIVES))
        if (variants.some((each) => each.flags & flags)) found.set(`${step}=${name}`, []);
    };
    for (const type of types) {
      if (this.#checker.isTupleType(type)) continue;
      for (const property of type.getProperties())
        if (/^[a-z][\w.-]*$/i.test(property.name) && property.name !== "prototype" && isOwn(property.declarations?.[0]))
          add(property.name, this.#checker.getTypeOfSymbol(property));
      for (const signature of [...type.getCallSignatures(), ...type.getConstructSignatures()]) {
        if (!isOwn(signature.declaration)) continue;
        add("()", signature.getReturnType());
        for (const [index, parameter] of signature.parameters.entries())
          add(`(${index})`, this.#checker.getTypeOfSymbol(parameter));
      }
    }
    return found;
  }
}

/** Whether a member is public and not a dependency's. The keys of a `Record` have no declaration. */
function isOwn(declaration: ts.Declaration | undefined): boolean {
  if (declaration === undefined) return true;
  const isPrivate = (ts.getCombinedModifierFlags(declaration) & ts.ModifierFlags.Private) !== 0;
  return !isPrivate && !declaration.getSourceFile().fileName.includes("/node_modules/");
}
