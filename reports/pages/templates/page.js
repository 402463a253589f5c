// Sorts, filters and expands the crashes. All HTML that this script inserts comes from the templates.
"use strict";
const byId = (id) => document.getElementById(id);
const table = byId("table");
const step = Number(table.dataset.step);
const open = new Set();
let packed, folds, rows = [], limit = step, key = "rank", sign = 1;

function unpack(text) {
  const bytes = Uint8Array.from(atob(text), (char) => char.charCodeAt(0));
  const stream = new Blob([bytes]).stream().pipeThrough(new DecompressionStream("deflate"));
  return new Response(stream).json();
}

async function load(given) {
  const newRows = await unpack(given.rows);
  const newFolds = open.size ? await unpack(given.folds) : null;
  [packed, folds, rows] = [given, newFolds, newRows.map((row, at) => ({ ...row, at }))];
  const known = [...byId("target").options].map((option) => option.value);
  for (const name of [...new Set(rows.map((row) => row.target))].sort()) {
    if (!known.includes(name)) byId("target").add(new Option(name, name));
  }
  show();
}

function textOf(row) {
  const entities = { lt: "<", gt: ">", amp: "&", "#34": '"', "#39": "'" };
  return (row.text ??= row.html
    .replace(/Copy<\/button>|<[^>]*>/g, " ")
    .replace(/&(lt|gt|amp|#34|#39);/g, (_, name) => entities[name])
    .toLowerCase());
}

function chosen() {
  const words = byId("words").value.toLowerCase().split(/\s+/).filter(Boolean);
  const [target, state] = [byId("target").value, byId("state").value];
  // A group is shown as its first crash that passes the filters, and as the crashes that are open.
  const groups = new Set();
  const isFirst = (row) => !groups.has(row.group) && groups.add(row.group);
  return rows
    .filter((row) => ["", row.target].includes(target) && ["", row.state].includes(state))
    .filter((row) => words.every((word) => textOf(row).includes(word)))
    .filter((row) => isFirst(row) || byId("view").value || open.has(row.ids[0]))
    .sort((one, other) => sign * ((one[key] > other[key]) - (one[key] < other[key])));
}

function show(most = limit) {
  const all = chosen();
  const shown = all.filter((row, at) => at < most || open.has(row.ids[0]));
  const focused = document.activeElement.closest("#table > tbody")?.id;
  table.replaceChildren(table.tHead);
  table.insertAdjacentHTML("beforeend", shown.map((row) => row.html).join(""));
  shown.filter((row) => open.has(row.ids[0])).forEach(unfold);
  byId(focused)?.querySelector(".title").focus({ preventScroll: true });
  const beyond = packed.count - rows.length;
  byId("count").textContent = !packed.count ? "No crashes were found."
    : `${shown.length} of ${all.length} shown.` + (beyond ? ` Run “triage list --all” to see ${beyond} more.` : "");
  byId("more").hidden = shown.length === all.length;
  table.hidden = byId("filters").hidden = !packed.count;
}

function unfold(row) {
  const body = byId(row.ids[0]);
  const cell = Object.assign(body.insertRow().insertCell(), { colSpan: 6 });
  if (folds?.[row.at]) cell.innerHTML = `<div class="fold">${folds[row.at]}</div>`;
  else cell.textContent = `The details exceed this page's size limit. To see them, run: triage show ${body.id}`;
  body.querySelector(".title").ariaExpanded = "true";
}

async function toggle(id) {
  folds ??= await unpack(packed.folds);
  if (!open.delete(id)) open.add(id);
  history.replaceState(null, "", open.has(id) ? `#${id}` : "#bugs");
  show();
}

async function followLink() {
  const wanted = location.hash.slice(1);
  const row = /^crash-./.test(wanted) && rows.find((it) => it.ids.some((id) => id.startsWith(wanted)));
  if (!row) return;
  for (const filter of byId("filters").children) filter.value = "";
  open.delete(row.ids[0]);
  await toggle(row.ids[0]);
  byId(row.ids[0]).querySelector(".title").focus();
  byId(row.ids[0]).scrollIntoView();
}

function sortBy(button) {
  sign = key === button.dataset.sort ? -sign : ["since", "last", "seen"].includes(button.dataset.sort) ? -1 : 1;
  key = button.dataset.sort;
  for (const head of table.tHead.rows[0].cells) head.removeAttribute("aria-sort");
  button.parentNode.ariaSort = sign > 0 ? "ascending" : "descending";
  show();
  button.focus();
}

async function copy(button) {
  const source = button.previousElementSibling;
  try {
    await navigator.clipboard.writeText(source.textContent);
    button.textContent = "Copied";
  } catch {
    getSelection().selectAllChildren(source); // pages on plain HTTP have no clipboard
    button.textContent = "Selected";
  }
  setTimeout(() => (button.textContent = "Copy"), 2000);
}

function listen(badge) {
  const events = new EventSource("/events");
  let before = Promise.resolve();
  events.onopen = () => Object.assign(badge, { textContent: "live", className: "badge fixed" });
  events.onerror = () => Object.assign(badge, { textContent: "offline", className: "badge flaky" });
  events.onmessage = ({ data }) => {
    const news = JSON.parse(data);
    for (const id of ["summary", "runs"]) if (news[id]) byId(id).innerHTML = news[id];
    if (news.packed) before = before.then(() => load(news.packed));
  };
}

table.onclick = ({ target }) => {
  if (target.matches(".title")) toggle(target.closest("tbody").id);
  else if (target.matches(".copy")) copy(target);
  else if (target.dataset.sort) sortBy(target);
};
byId("words").oninput = byId("target").onchange = byId("state").onchange = byId("view").onchange = () => show((limit = step));
byId("more").onclick = () => show((limit *= 4));
byId("dark").ariaPressed = matchMedia("(prefers-color-scheme: dark)").matches;
byId("dark").onclick = ({ target }) => {
  target.ariaPressed = target.ariaPressed !== "true";
  document.documentElement.style.colorScheme = target.ariaPressed === "true" ? "dark" : "light";
};
onhashchange = followLink;
onbeforeprint = () => show(Infinity);
onafterprint = () => show();
load(JSON.parse(byId("packed").textContent)).then(followLink).then(() => {
  performance.mark("interactive");
  if (byId("live")) listen(byId("live"));
});
