/** Formats a number of bytes, as `1.5 MiB`. */
export function size(octets: number): string {
  const units = ["B", "KiB", "MiB", "GiB", "TiB"];
  const step = octets <= 0 ? 0 : Math.min(units.length - 1, Math.floor(Math.log2(octets) / 10));
  return `${Math.round((octets / 1024 ** step) * 10) / 10} ${units[step]}`;
}
