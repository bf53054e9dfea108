// Formats numbers and times. Unknown numbers are negative or absent.

const whole = new Intl.NumberFormat("en-US", { maximumFractionDigits: 0 });

/** @type {(n: number | null | undefined) => string} */
export const count = (n) => (typeof n === "number" && n >= 0 ? whole.format(n) : "–");

/** @type {(n: number, noun: string) => string} */
export const plural = (n, noun) => `${count(n)} ${noun}${n === 1 ? "" : "s"}`;

/** @type {(n: number | undefined) => string} */
export const bytes = (n = -1) => {
  if (n < 0) return "–";
  const power = Math.min(5, Math.floor(Math.log2(Math.max(n, 1)) / 10));
  return `${Number((n / 1024 ** power).toFixed(power > 0 ? 1 : 0))} ${["B", "KiB", "MiB", "GiB", "TiB", "PiB"][power]}`;
};

/** @type {(ms: number) => string} */
export const duration = (ms) => {
  if (ms >= 1 && ms < 1000) return `${Math.floor(ms)} ms`;
  const [unit, size] = Object.entries({ d: 864e5, h: 36e5, min: 6e4 }).find(([, length]) => ms >= length) ?? [
    "s",
    1000,
  ];
  return `${Number((ms / size).toFixed(1))} ${unit}`;
};

/**
 * As in "7 d or 1 GiB per partition, compacted".
 * @type {(kept: Retention | null) => string}
 */
export const retention = (kept) => {
  if (!kept) return "–";
  const limits = [kept.ms >= 0 && duration(kept.ms), kept.bytes >= 0 && `${bytes(kept.bytes)} per partition`]
    .filter(Boolean)
    .join(" or ");
  if (!limits) return kept.compacts ? "Compacted" : "Forever";
  return kept.compacts ? `${limits}, compacted` : limits;
};

/**
 * Local time as "2024-01-31 09:30:00.000+01:00", which the commands accept. Without the zone they would read it as UTC.
 * A producer can set a timestamp that is no date.
 * @type {(ms: number) => string}
 */
export const time = (ms) => {
  if (ms <= 0) return "–";
  const east = -Math.round(new Date(ms).getTimezoneOffset()) * 6e4;
  const local = new Date(ms + east);
  if (Number.isNaN(local.getTime())) return String(ms);
  const offset = (east < 0 ? "-" : "+") + new Date(Math.abs(east)).toISOString().slice(11, 16);
  return local.toISOString().slice(0, -1).replace("T", " ") + (east === 0 ? "Z" : offset);
};

/**
 * Turns DESCRIBE_CONFIGS into "Describe configs".
 * @type {(name: string) => string}
 */
export const words = (name) => name.charAt(0) + name.slice(1).toLowerCase().replaceAll("_", " ");

const PARTITIONS_SHOWN = 6;

/**
 * Merges reasons that differ only in their partition.
 * @type {(reasons: string[]) => string[]}
 */
export const byCause = (reasons) =>
  [...Map.groupBy(reasons, (reason) => reason.replace(/^Partition \d+: /, ""))].flatMap(([cause, same]) => {
    if (same.length === 1 || same.includes(cause)) return same;
    const partitions = same.map((reason) => Number(/\d+/.exec(reason))).toSorted((a, b) => a - b);
    const more = partitions.length - PARTITIONS_SHOWN;
    return `Partitions ${partitions.slice(0, PARTITIONS_SHOWN).join(", ")}${more > 0 ? ` and ${count(more)} more` : ""}: ${cause}`;
  });
