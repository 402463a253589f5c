/* Passes a server's SanitizerCoverage edges and comparison operands to fuzzfarm.
 *
 * A build with coverage compiles this file without coverage flags and without sanitizers, and links
 * it into the server. Outside fuzzfarm, the server runs as usual.
 *
 * The layout of the shared memory is also in shared_memory.py and fuzzfarm_coverage.go. Threads and
 * forked processes write to it without locks, since a lost update only looks like an unstable edge.
 */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/shm.h>

enum {
  MAP_BYTES = 1 << 22, MODULES = 255, SITES = 1 << 12, PAIRS = 1 << 14, ENTRIES = 1 << 11,
  OPERAND_BYTES = 31, NUMBERS_PER_SITE = 16, STRINGS_PER_SITE = 128, GCC_EDGES = 1 << 16,
  CALL_BYTES = 4,
};

struct operand { uint8_t size, bytes[OPERAND_BYTES]; };
struct module { uint64_t key, first_edge; };
struct shared {
  uint8_t afl_counters[MAP_BYTES]; /* or, with GCC, a flag for each block, by its address */
  uint8_t counters[MAP_BYTES];
  uint64_t edge_count, module_count;
  struct module modules[MODULES];
  /* fuzzfarm clears the next three fields before each execution. */
  uint64_t entry_count;
  uint8_t entries_of_site[SITES];
  uint8_t is_logged[PAIRS];
  struct operand entries[ENTRIES][2];
};

/* fuzzfarm recognizes an instrumented file by this section, which `strip` keeps. */
__attribute__((used, section(".fuzzfarm"))) static const volatile char version = 1;
static struct shared *shared;
/* The hooks run millions of times a second, so these two spare them the test of `shared`. */
static uint8_t unattached, *counters = &unattached;
static uint64_t full_log = ENTRIES, *entry_count = &full_log;
/* The linker puts this symbol at the first byte of the file. */
extern const char __ehdr_start[] __attribute__((visibility("hidden")));

#define CALLER ((uintptr_t)__builtin_return_address(0))
#define MIX(hash, value) (((hash) ^ (value)) * 0x9e3779b97f4a7c15u)

static void attach(void) {
  const char *id = shared || !version ? NULL : getenv("FUZZFARM_COVERAGE_V1");
  void *memory = id ? shmat(atoi(id), NULL, 0) : (void *)-1;
  if (memory == (void *)-1) return;
  shared = memory;
  counters = shared->counters;
  entry_count = &shared->entry_count;
}

/* Return the first of a module's counters, or 0 if they do not fit. A module keeps its counters
 * across restarts, whatever the order in which libraries are loaded. */
static uint64_t reserve(const void *address, uint64_t edges) {
  Dl_info file;
  uint64_t key = edges;
  if (dladdr(address, &file) && file.dli_fname)
    for (const char *at = file.dli_fname; *at; at++) key = *at == '/' ? edges : MIX(key, *at);
  for (uint64_t i = 0; i < shared->module_count && i < MODULES; i++)
    if (shared->modules[i].key == key) return shared->modules[i].first_edge;
  if (shared->module_count >= MODULES || shared->edge_count + edges >= MAP_BYTES) return 0;
  uint64_t first = 1 + __atomic_fetch_add(&shared->edge_count, edges, __ATOMIC_RELAXED);
  uint64_t index = __atomic_fetch_add(&shared->module_count, 1, __ATOMIC_RELAXED);
  if (index >= MODULES || first + edges > MAP_BYTES) return 0;
  shared->modules[index] = (struct module){key, first};
  return first;
}

static inline void count(uint64_t edge) {
  uint8_t hits = counters[edge];
  if (__builtin_expect(hits != UINT8_MAX, 0)) counters[edge] = hits + 1;
}

void __sanitizer_cov_trace_pc_guard_init(uint32_t *start, uint32_t *stop) {
  attach();
  if (!shared || start == stop || *start) return;
  uint64_t edge = reserve(start, stop - start);
  while (edge && start < stop) *start++ = edge++;
}

void __sanitizer_cov_trace_pc_guard(uint32_t *guard) { count(*guard); }

/* GCC reports blocks and does not number them, so an edge is a hash of two blocks in a row. Their
 * distance from this file is the same after a restart. */
void __sanitizer_cov_trace_pc(void) {
  static uint64_t first;
  static __thread uint64_t previous;
  if (!shared) return;
  if (!first) first = reserve(&first, GCC_EDGES);
  uint64_t place = (CALLER - (uintptr_t)__ehdr_start) / CALL_BYTES; /* for `fuzz coverage` */
  if (place < MAP_BYTES) shared->afl_counters[place] = 1;
  uint64_t block = MIX(CALLER - (uintptr_t)attach, 0) >> 40;
  count(first + (block ^ previous) % GCC_EDGES);
  previous = block >> 1;
}

/* fuzzfarm marks the log as full while it has no use for the operands. */
static inline int is_logging(void) { return __builtin_expect(*entry_count < ENTRIES, 0); }

/* Return the log entry for a comparison, or NULL if it is a repeat or its site has used up its
 * share. The shares keep loop counters from filling the log. */
static inline struct operand *entry(uintptr_t caller, uint64_t hash, int share) {
  uint8_t *used = &shared->entries_of_site[(MIX(caller, 0) >> 40) % SITES];
  uint8_t *is_logged = &shared->is_logged[(hash >> 40) % PAIRS];
  if (*used >= share || *is_logged) return NULL;
  ++*used;
  *is_logged = 1;
  uint64_t index = shared->entry_count++;
  return index < ENTRIES ? shared->entries[index] : NULL;
}

/* The copy is volatile so that it does not become a call to a sanitizer's memcpy. */
static void store(volatile struct operand *operand, const uint8_t *bytes, size_t size) {
  for (size_t i = 0; i < size; i++) operand->bytes[i] = bytes[i];
  operand->size = size;
}

/* C widens a char to an int before a comparison, so common leading zeros are left out. */
__attribute__((noinline)) static void log_numbers(uintptr_t caller, uint64_t a, uint64_t b,
                                                  int share) {
  struct operand *pair = a != b ? entry(caller, MIX(MIX(a, 0), b), share) : NULL;
  if (!pair) return;
  size_t size = (a | b) >> 32 ? 8 : (a | b) >> 16 ? 4 : (a | b) >> 8 ? 2 : 1;
  store(pair, (const uint8_t *)&a, size);
  store(pair + 1, (const uint8_t *)&b, size);
}

static size_t measure(const uint8_t *bytes, size_t limit, int is_text, uint64_t *hash) {
  size_t size = 0;
  for (; size < limit && size < OPERAND_BYTES && (bytes[size] || !is_text); size++)
    *hash = MIX(*hash, bytes[size]);
  *hash = MIX(*hash, size);
  return size;
}

static void log_bytes(uintptr_t caller, const void *a, const void *b, size_t limit, int is_text) {
  if (!is_logging()) return;
  uint64_t hash = 1;
  size_t a_size = measure(a, limit, is_text, &hash), b_size = measure(b, limit, is_text, &hash);
  struct operand *pair = entry(caller, hash, STRINGS_PER_SITE);
  if (!pair) return;
  store(pair, a, a_size);
  store(pair + 1, b, b_size);
}

#define TRACE(name, type)                                          \
  void __sanitizer_cov_trace_##name(type a, type b) {              \
    if (is_logging()) log_numbers(CALLER, a, b, NUMBERS_PER_SITE); \
  }
TRACE(cmp1, uint8_t) TRACE(const_cmp1, uint8_t)
TRACE(cmp2, uint16_t) TRACE(const_cmp2, uint16_t)
TRACE(cmp4, uint32_t) TRACE(const_cmp4, uint32_t)
TRACE(cmp8, uint64_t) TRACE(const_cmp8, uint64_t)

/* `cases` holds the number of cases, their width in bits, and their values. */
void __sanitizer_cov_trace_switch(uint64_t value, uint64_t *cases) {
  for (uint64_t i = 0; is_logging() && i < cases[0] && i < STRINGS_PER_SITE; i++)
    log_numbers(CALLER + i, cases[2 + i], value, NUMBERS_PER_SITE / 2);
}

/* Some flags make the compiler call these, but fuzzfarm has no use for their arguments. */
#define IGNORE(name, ...) __attribute__((weak)) void __sanitizer_cov_##name(__VA_ARGS__) {}
IGNORE(pcs_init, const uintptr_t *start, const uintptr_t *stop)
IGNORE(8bit_counters_init, char *start, char *stop)
IGNORE(trace_pc_indir, uintptr_t callee)
IGNORE(trace_cmpf, float a, float b)
IGNORE(trace_cmpd, double a, double b)

/* This serves until the C library's functions have been looked up, and in static programs. */
static int compare(const volatile uint8_t *a, const volatile uint8_t *b, size_t limit, int is_text,
                   int ignores_case) {
  for (size_t i = 0; i < limit; i++) {
    int x = a[i], y = b[i];
    if (ignores_case && x >= 'A' && x <= 'Z') x += 'a' - 'A';
    if (ignores_case && y >= 'A' && y <= 'Z') y += 'a' - 'A';
    if (x != y || (is_text && !x)) return x - y;
  }
  return 0;
}

/* A sanitizer replaces these functions and calls the hook. Without one, the weak definition wraps
 * the C library's function. */
#define SPREAD(...) __VA_ARGS__
#define WRAP(name, parameters, arguments, limit, is_text, ignores_case)                      \
  static int (*next_##name) parameters;                                                      \
  __attribute__((constructor)) static void find_##name(void) {                               \
    attach();                                                                                \
    next_##name = (int(*) parameters)dlsym(RTLD_NEXT, #name);                                \
  }                                                                                          \
  void __sanitizer_weak_hook_##name(void *caller, SPREAD parameters, int result) {           \
    if (result) log_bytes((uintptr_t)caller, a, b, limit, is_text);                          \
  }                                                                                          \
  __attribute__((weak)) int name parameters {                                                \
    int result = next_##name ? next_##name arguments                                         \
                             : compare((void *)a, (void *)b, limit, is_text, ignores_case);  \
    if (result) log_bytes(CALLER, a, b, limit, is_text);                                     \
    return result;                                                                           \
  }
WRAP(strcmp, (const char *a, const char *b), (a, b), SIZE_MAX, 1, 0)
WRAP(strcasecmp, (const char *a, const char *b), (a, b), SIZE_MAX, 1, 1)
WRAP(strncmp, (const char *a, const char *b, size_t n), (a, b, n), n, 1, 0)
WRAP(strncasecmp, (const char *a, const char *b, size_t n), (a, b, n), n, 1, 1)
WRAP(memcmp, (const void *a, const void *b, size_t n), (a, b, n), n, 0, 0)
WRAP(bcmp, (const void *a, const void *b, size_t n), (a, b, n), n, 0, 0)
