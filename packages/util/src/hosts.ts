/** Classifies host names and addresses. */

/** 127.0.0.0/8, ::1, localhost: only this machine reaches them. */
export function isLoopback(host: string): boolean {
  const name = URL.parse(`http://${host.includes(":") && !host.startsWith("[") ? `[${host}]` : host}`)?.hostname ?? "";
  return name === "localhost" || name === "[::1]" || /^127(\.\d+){3}$/.test(name);
}

/** An IP address as `URL` writes it, and no name. */
export function isAddress(host: string): boolean {
  return host.includes(":") || /^\d+(\.\d+){3}$/.test(host);
}
