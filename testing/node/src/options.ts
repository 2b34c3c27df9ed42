type Type = "String" | "Number" | "Boolean" | "Array" | "Object" | "Object or Array" | "any";

/** The type of each option. The compiler rejects a list that lacks one. */
export type Types<T> = { [name in keyof T]-?: Type };

/** Unlike typeof and instanceof, this tells a Map from an object, also in Jest's contexts. */
function typeOf(value: unknown): string {
  return Object.prototype.toString.call(value).slice("[object ".length, -1);
}

function warn(call: string, text: string): void {
  console.warn(`weir-testing: ${call} ${text}`);
}

/** Warns about a value such as undefined, whose text the broker would take literally. */
export function checkConfig(name: string, value: unknown): void {
  if (["Undefined", "Null", "Object"].includes(typeOf(value))) {
    warn("start()", `needs a String, a Number or a Boolean for ${name}, not ${typeOf(value)}`);
  }
}

/** Warns about unknown options and wrong types, which no compiler reports in JavaScript. */
export function checkOptions<T extends object>(call: string, options: T, types: Types<T>, { rejectUnknown = false } = {}): T {
  const known = new Map<string, Type>(Object.entries(types));
  const names = [...known.keys()].join(", ");
  if (typeOf(options) !== "Object") {
    warn(call, `takes its options as an Object, not as ${typeOf(options)}: use ${names}`);
    return options;
  }
  for (const [name, value] of Object.entries(options) as [string, unknown][]) {
    const type = known.get(name);
    if (!type) {
      const text = `has no option ${name}: use ${names}`;
      if (rejectUnknown) {
        throw new TypeError(`${call} ${text}`);
      }
      warn(call, text);
    } else if (value !== undefined && value !== null && type !== "any" && !type.split(" or ").includes(typeOf(value))) {
      warn(call, `needs the type ${type} for ${name}, not ${typeOf(value)}`);
    }
  }
  return options;
}
