/* A fuzz target that uses signals, timers, threads and child processes, and passes under plain
 * libFuzzer. An input such as `aAa!` selects a habit by its letter, and only `zZz!` is a bug.
 * -DWHEN says when the handlers are installed, and -DSTYLE=0 omits SA_SIGINFO. */
#define _GNU_SOURCE
#include <pthread.h>
#include <setjmp.h>
#include <signal.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/time.h>
#include <sys/wait.h>
#include <unistd.h>

#define HABIT static __attribute__((noinline)) void
#ifndef STYLE
#define STYLE SA_SIGINFO
#endif
#ifndef WHEN
#define WHEN INITIALIZATION
#endif

enum { CONSTRUCTOR, INITIALIZATION, FIRST_USE };
static sigjmp_buf recovery;
static volatile char *guard;
static volatile int number, uses;

static void recover(int signal) { siglongjmp(recovery, 1); }
static void count(int signal) { number = 1; }

static void install(int when) {
  static const int numbers[] = {SIGSEGV, SIGBUS, SIGFPE, SIGILL, SIGTRAP};
  static char stack[1 << 16];
  if (when != WHEN || guard) return;
  guard = mmap(NULL, 1, PROT_NONE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
  sigaltstack(&(stack_t){.ss_sp = stack, .ss_size = sizeof stack}, NULL);
  struct sigaction action = {.sa_handler = recover, .sa_flags = STYLE | SA_ONSTACK};
  for (int i = 0; i < 5; i++) sigaction(numbers[i], &action, NULL);
  signal(SIGPROF, count);
}

HABIT touch_guard(void) { number = *guard; }
HABIT break_here(void) { __builtin_debugtrap(); }
HABIT stop_here(void) { __builtin_trap(); }
HABIT descend(void) { if (guard) descend(); number = 1; }
HABIT ring(void) { raise(SIGALRM); }
HABIT real_bug(void) { abort(); }

HABIT profile(void) {
  number = 0;
  setitimer(ITIMER_PROF, &(struct itimerval){.it_value = {0, 1000}}, NULL);
  while (!number) {}
}

static void *work(void *unused) { return NULL; }

HABIT start_thread(void) {
  pthread_t thread;
  pthread_create(&thread, NULL, work, NULL);
  pthread_join(thread, NULL);
}

HABIT start_child(void) {
  if (fork()) wait(NULL);
  else signal(SIGABRT, SIG_DFL), abort();
}

HABIT close_files(void) {
  for (int file = 3; file < 100; file++) close(file);
  real_bug();
}

/* It stands for any code that the preloaded library disturbs. */
HABIT dislike_library(void) {
  char line[500];
  FILE *maps = fopen("/proc/self/maps", "r");
  while (fgets(line, sizeof line, maps))
    if (strstr(line, "libfuzzer-preload")) abort();
  fclose(maps);
}

HABIT wear_out(void) {
#ifdef LIFETIME
  if (++uses == LIFETIME) abort();
#endif
}

__attribute__((constructor)) static void construct(void) { install(CONSTRUCTOR); }

int LLVMFuzzerInitialize(int *argc, char ***argv) {
  install(INITIALIZATION);
  return 0;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
  install(FIRST_USE);
  wear_out();
  if (size != 4 || (data[1] ^ data[0] ^ 0x20) | (data[2] ^ data[0]) | (data[3] ^ '!')) return 0;
  if (sigsetjmp(recovery, 1)) return 0;
  /* A table keeps the letters out of libFuzzer's sight, so that the seeds decide what occurs. */
  static void (*const habits[256])(void) = {
      ['g'] = touch_guard, ['b'] = break_here,  ['s'] = stop_here,       ['d'] = descend,
      ['a'] = ring,        ['p'] = profile,     ['t'] = start_thread,    ['f'] = start_child,
      ['c'] = close_files, ['z'] = real_bug,    ['l'] = dislike_library,
  };
  if (habits[data[0]]) habits[data[0]]();
  return 0;
}
