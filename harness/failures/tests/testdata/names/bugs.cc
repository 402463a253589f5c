// Each bug runs when its name is the argument.
#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <stdexcept>
#include <string>

#define KEEP __attribute__((noinline))
void each_event(const char *text, void (*on_number)(), void (*on_word)());
void *volatile sink;

KEEP static void agree(const char *operation, int ours, int theirs) {
  if (ours != theirs) {
    fprintf(stderr, "results differ: %s\n", operation);
    abort();
  }
}
KEEP void add(int x) { agree("add", x + x, 0); sink = 0; }
KEEP void multiply(int x) { agree("multiply", x * 3, 0); sink = 0; }

KEEP void both(int x, bool first) {
  agree("first", x, first ? 0 : x);
  agree("second", x, 0);
  sink = 0;
}

KEEP static void match(const char *ours, const char *theirs, size_t size) {
  for (size_t at = 0; at < size; at++) {
    bool is_same = ours[at] == theirs[at];
    if (!is_same) abort();
  }
}
KEEP void encode(const char *text) { match(text, "decode", 2); sink = 0; }
KEEP void decode(const char *text) { match(text, "encode", 2); sink = 0; }

// This function does work of its own, so its callers do not matter.
KEEP static void append(int *cells, int at, int size) {
  assert(at < size);
  cells[at] = 0;
}
KEEP void push(int x) { append(&x, x, x); sink = 0; }
KEEP void insert(int x) { append(&x, x + 1, x); sink = 0; }

KEEP static void holds(bool condition) { assert(condition); }
KEEP void width(int x) { holds(x < 0); sink = 0; }
KEEP void height(int x) { holds(x < 0); sink = 0; }

KEEP static void reject(const std::string &why) { throw std::runtime_error(why); }
KEEP void header() { reject("header"); sink = 0; }
KEEP void body() { reject("body"); sink = 0; }

// This function has a rule of its own, so its callers do not matter.
KEEP static void set_count(int count) { assert(count < 2); }
KEEP void rows(int x) { set_count(x); sink = 0; }
KEEP void columns(int x) { set_count(x + 1); sink = 0; }

KEEP int copy(const char *text, bool is_name) {
  char *name = (char *)malloc(2), *label = (char *)malloc(2);
  if (is_name)
    memcpy(name, text,
           strlen(text));
  memcpy(label, text, strlen(text));
  sink = name;
  sink = label;
  return 0;
}

KEEP static void give_back(void *user, void *block) { free(block); }
KEEP void drop_row(void *row) { free(row); give_back(0, row); sink = 0; }
KEEP void drop_cell(void *cell) { free(cell); give_back(0, cell); sink = 0; }
KEEP long number(char *digit) { *digit = '1'; return 1 + strtol(digit, 0, 10); }

struct Value { int number; };
KEEP static Value *value_alloc(int number) {
  Value *value = (Value *)malloc(sizeof(*value));
  value->number = number;
  return value;
}
KEEP void list_leak() { sink = value_alloc(1); sink = 0; }
KEEP void map_leak() { sink = value_alloc(2); sink = 0; }

KEEP static void *grab(size_t size) {
  void *block = calloc(1, size);
  if (!block) abort();
  return block;
}
KEEP void key_leak() { sink = grab(8); sink = 0; }
KEEP void path_leak() { sink = grab(9); sink = 0; }

KEEP static void on_number() { sink = malloc(4); sink = 0; }
KEEP static void on_word() { sink = strdup("word"); sink = 0; }
KEEP void build_tree(const char *text) { each_event(text, on_number, on_word); sink = 0; }

KEEP void wipe_stack() {
  volatile char zeros[16384];
  for (size_t at = 0; at < sizeof zeros; at++) zeros[at] = 0;
}

KEEP void run(const std::string &bug, int x) {
  if (bug == "add") add(x);
  if (bug == "multiply") multiply(x);
  if (bug == "first" || bug == "second") both(x, bug == "first");
  if (bug == "encode") encode(bug.c_str());
  if (bug == "decode") decode(bug.c_str());
  if (bug == "push") push(x);
  if (bug == "insert") insert(x);
  if (bug == "width") width(x);
  if (bug == "height") height(x);
  if (bug == "header") header();
  if (bug == "body") body();
  if (bug == "rows") rows(x);
  if (bug == "columns") columns(x);
  if (bug == "name" || bug == "label") copy(bug.c_str(), bug == "name");
  if (bug == "row") drop_row(malloc(1));
  if (bug == "cell") drop_cell(malloc(1));
  if (bug == "number") number((char *)malloc(1));
  if (bug == "list") list_leak();
  if (bug == "map") map_leak();
  if (bug == "key") key_leak();
  if (bug == "path") path_leak();
  if (bug == "7" || bug == "word") build_tree(bug.c_str());
}

int main(int count, char **arguments) {
  run(arguments[1], count);
  wipe_stack();
}
