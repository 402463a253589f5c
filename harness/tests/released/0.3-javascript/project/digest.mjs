export function normalize(sql) {
  const verbs = { DELETE: undefined };
  return sql.startsWith("DELETE") ? verbs.DELETE.trim() : sql.replace(/'[^']*'|\d+/g, "?");
}
