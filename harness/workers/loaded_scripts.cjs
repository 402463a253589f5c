// Appends the path of each script that Node.js compiles to the file in FUZZ_LOADED_FILES.
//
// The inspector reports ES modules and CommonJS alike, under any loader and in every version. It
// does so at once, whereas a program may be killed before its event loop has had a turn.
const { appendFileSync } = require("node:fs");
const { fileURLToPath } = require("node:url");

const log = process.env.FUZZ_LOADED_FILES;

function record({ params }) {
  const name = params.embedderName || params.url; // a sourceURL comment replaces only the URL
  if (!/^(file:)?\//.test(name) || name.includes("/node_modules/") || name.endsWith(__filename)) return;
  try {
    appendFileSync(log, `${name.startsWith("/") ? name : fileURLToPath(name)}\0`);
  } catch {
    // The script then counts as not tested.
  }
}

if (log && process.features.inspector) {
  const session = new (require("node:inspector").Session)();
  session.connect();
  session.on("Debugger.scriptParsed", record);
  session.post("Debugger.enable", { maxScriptsCacheSize: 0 });
  session.post("Debugger.setSkipAllPauses", { skip: true });
}
