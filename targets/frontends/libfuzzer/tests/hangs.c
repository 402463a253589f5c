/* A target that hangs on one input in fifty, in the way that the macro HANG names. */
#include <malloc.h>
#include <pthread.h>
#include <signal.h>
#include <stdint.h>
#include <stdlib.h>
#include <unistd.h>

static void *volatile block;
static volatile int reached;

void spin(void) {
  for (;;) reached++;
}

/* Much of its time is spent with the lock of malloc held, which small blocks would not need. */
void allocate(void) {
  for (;;) {
    free(block = malloc(5000));
    for (int turn = 0; turn < 8; turn++) reached++;
  }
}

/* It hardly ever lets go of that lock, so whatever interrupts it and allocates will deadlock. */
void hold_lock(void) {
  for (;;) malloc_trim(0);
}

void doze(void) {
  for (;;) sleep(100);
}

void deadlock(void) {
  static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
  for (;;) pthread_mutex_lock(&lock);
}

void block_signals(void) {
  sigset_t all;
  sigfillset(&all);
  pthread_sigmask(SIG_BLOCK, &all, NULL);
  spin();
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
  unsigned sum = 0;
  for (size_t at = 0; at < size; at++) sum += data[at];
  if (sum % 50 == 1) HANG();
  return 0;
}
