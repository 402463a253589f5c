// Each bug runs when its name is the argument.
const bug = process.argv[2]
function holds (condition, why) {
  if (!condition) throw new Error(why)
}
const width = (text) => {
  holds(text === '', text)
}
class Shape {
  height (text) {
    holds(text === '', text)
  }

  parts (text) {
    const rows = new Map()
    if (text === 'head') return rows.get('head').length
    return rows.get('tail').length
  }
}
function decode (text) {
  return JSON.parse(text)
}
function load (text) {
  try { decode(text) } catch (error) { throw new Error('cannot load', { cause: error }) }
}
function list (depth) { return item(depth) + 1 }
function item (depth) { return list(depth) + 1 }

const app = { get: (path, handler) => path === bug && handler({}) }
app.get('/rows', (request) => {
  return request.query.size
})
app.get('/cells', function (request) {
  return request.query.size
})
if (bug === 'width') width(bug)
if (bug === 'height') new Shape().height(bug)
if (bug === 'head' || bug === 'tail') new Shape().parts(bug)
if (bug === 'decode') decode(bug)
if (bug === 'load') load(bug)
if (bug === 'list') list(0)
if (bug === 'item') item(0)
try {
  decode(bug)
} catch (error) {
  if (bug === 'logged') console.error('request failed:', error)
  else console.error(JSON.stringify({ level: 50, err: { stack: error.stack } }))
}
