/* A fuzz target for the tests. An input such as `aAa!` selects a bug by its letter.
 * -DFIXED removes all bugs, and -DSTART=STATEMENT runs a statement during initialization. */
#include <assert.h>
#include <limits.h>
#include <pthread.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define BUG static __attribute__((noinline)) void
#ifndef START
#define START
#endif

static char *volatile block, *volatile spare;
static volatile int number = INT_MAX;
static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;

BUG read_null(void) { number = *block; }
BUG copy_key(const uint8_t *data, size_t size) { memcpy(block = malloc(1), data, size); }
BUG copy_value(const uint8_t *data, size_t size) { memcpy(block = malloc(1), data, size - 1); }
BUG add_one(void) { number = number + 1; }
BUG read_version(size_t size) { assert(size < 2); }
BUG forget(void) { block = malloc(40), block = NULL; }
BUG replace(void) { free(spare), spare = NULL, forget(); }
BUG reserve(void) { block = malloc((size_t)3 << 30); }
BUG spin(void) { while (number) {} }
BUG doze(void) { for (;;) pause(); }
BUG leave(void) { exit(3); }
BUG descend(void) { if (number) descend(); number = 1; }
BUG hoard(void) { for (;;) memset(block = malloc(1 << 20), 1, 1 << 20); }
BUG remember(void) { static void *volatile cache; if (!cache) cache = malloc(8); }
BUG wear_out(void) { static int uses; if (++uses > 1) abort(); }
BUG work(void) { usleep(2000); }

int LLVMFuzzerInitialize(int *argc, char ***argv) {
  spare = malloc(1);
  START;
  return 0;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
  block = NULL;
#ifdef LOCKED
  pthread_mutex_lock(&lock);
#endif
#ifdef SLOW
  work();
#endif
#ifdef EMPTY
  if (!size) read_version(2);
#endif
#ifndef FIXED
  if (size && data[0] >= 0xC0) read_null();
  /* Mutations rarely produce this pattern, so a test decides by its seeds which bugs occur. */
  if (size > 3 && !((data[1] ^ data[0] ^ 0x20) | (data[2] ^ data[0]) | (data[3] ^ '!'))) {
    switch (data[0]) {
      case 'k': size > 8 ? copy_key(data, size) : copy_value(data, size); break;
      case 'u': add_one(); break;
      case 'a': read_version(size); break;
      case 'l': forget(); break;
      case 'e': replace(); break; /* as many frees as mallocs hide the leak until the exit */
      case 'm': reserve(); break;
      case 'h': spin(); break;
      case 's': doze(); break;
      case 'x': leave(); break;
      case 'r': descend(); break;
      case 'o': hoard(); break;
      case 'c': remember(); break;
      case 'w': wear_out(); break;
    }
  }
#endif
  if (size > 5 && !memcmp(data, "quartz", 6)) number = INT_MAX;
#ifdef LOCKED
  pthread_mutex_unlock(&lock);
#endif
  return 0;
}
