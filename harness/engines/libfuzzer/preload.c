/* A library that is preloaded into an unchanged libFuzzer binary on x86-64 Linux.
 *
 * It places a breakpoint on libFuzzer's driver, and takes control there in one of three modes:
 *
 *   fuzz   wraps the fuzz target. A failing execution is reported and abandoned, and libFuzzer
 *          continues as if the input had reached nothing. A grammar may take turns with
 *          libFuzzer's mutations.
 *   watch  changes nothing, but samples the stack, so that a hang can be located.
 *   serve  runs the shared input for each byte on the request pipe, in a watched fork that is
 *          replaced when it fails.
 *
 * Nothing that it reports is trusted: the driver replays the input without this library.
 * preload.py writes the settings and reads the events, and must agree with this file. */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <link.h>
#include <setjmp.h>
#include <signal.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <time.h>
#include <ucontext.h>
#include <unistd.h>
#include <unwind.h>

enum mode { FUZZ, WATCH, SERVE };
enum event { MODULE, TRAP, SIGNAL, OVERFLOW, HANG, LEAK, SAMPLE, BEGAN, ENDED };
enum {
  MAX_FRAMES = 64,
  MAX_TRAPS = 256,
  MAX_HANGS = 64,
  RECENT_BLOCKS = 1 << 16,
  LEAK_SITES = 1 << 16,
  LEAK_FRAMES = 12, /* enough to get past the layers of Rust's and C++'s containers */
  SHORT_FRAMES = 2,  /* ASan records so many frames without unwinding */
  DEEP_EXECUTIONS = 500,
  MAX_LEAKED_FILES = 200,
  INPUTS_PER_FORK = 100,
  TICK_MS = 10,
  KNOWN_HANG_TICKS = 5,
  RED_ZONE = 128,
  MAX_STACK = 1 << 30,
  BREAKPOINT = 0xCC,
  FREED = 0xFD, /* ASan's mark for freed memory */
  HISTORY_BYTES = 1 << 19,
  BATCH_BYTES = 1 << 20,
  JUMP_BYTES = 12,
  NO_PIPE = 78, /* the exit code after the target has closed the pipe for events */
  GIVE_UP = 79, /* the exit code that asks for a new process */
};
#define TICK_SIGNAL (SIGRTMAX - 3) /* SIGPROF and SIGALRM are left to the target */
#define ASAN_SHADOW(address) ((volatile uint8_t *)(((address) >> 3) + 0x7fff8000))
#define COUNT(array) (sizeof(array) / sizeof *(array))

typedef int (*Target)(const uint8_t *, size_t);
typedef int (*Driver)(int *, char ***, Target);
typedef size_t (*Mutate)(void *dispatcher, uint8_t *data, size_t size, size_t max_size);
struct stack { uint32_t depth; uintptr_t pcs[MAX_FRAMES], functions[MAX_FRAMES]; };
struct trap { uintptr_t address; uint8_t original; };
struct shared {
  uint64_t executions, is_running, size, slowest_ms, history_end, batch_size, own_executions;
  uint8_t batch[BATCH_BYTES];     /* the grammar's inputs for this turn, each after its size */
  uint8_t history[HISTORY_BYTES]; /* a ring of the latest inputs, each followed by its size */
  uint8_t input[];
};

/* The settings, in the order in which they arrive. Addresses are relative to the binary. */
static struct {
  uintptr_t mode, events, shared, requests, capacity, timeout_ms, finds_leaks, reports_signals;
  uintptr_t mutate, sanitizer_start, sanitizer_end;
  uintptr_t driver, coverage, clear_counters, reset_depth, access_error;
  uintptr_t unpoison, skipped_frames, install_hooks, find_block, stack_id, stored_stack, stack_depth;
  uintptr_t segv_handler, upstream_handler, fatal_handlers[4];
} settings;

static uintptr_t base, libc, libc_end;
static struct trap traps[MAX_TRAPS];
static size_t trap_count;
static struct sigaction previous[NSIG];
static volatile struct shared *shared;
static Target target;
static long main_thread;
static int first_free_file, timer = -1, has_abandoned;
static sigset_t usual_mask;
static sigjmp_buf after_execution, after_unwinding;
static uintptr_t guard_frame;
static void (*plain_longjmp)(sigjmp_buf, int);
static void (*unpoison)(uintptr_t, size_t), (*skipped_frames)(void);
static volatile sig_atomic_t is_running, is_unwinding;

/* Returns a sanitizer's function from the binary, or else from a shared runtime. rustc exports
 * none of them, so dlsym alone is not enough. */
static void *runtime_function(uintptr_t offset, const char *name) {
  return offset ? (void *)(base + offset) : dlsym(RTLD_DEFAULT, name);
}

/* Events */

/* System calls are made directly, because sanitizers intercept the functions of libc. */
static void write_all(const void *data, size_t size) {
  while (size) {
    long written = syscall(SYS_write, settings.events, data, size);
    if (written < 0 && errno == EINTR) continue;
    if (written < 0) _exit(NO_PIPE);
    data = (const char *)data + written;
    size -= written;
  }
}

static void send(enum event kind, uint32_t detail, const uintptr_t *pcs, uint32_t depth,
                 const volatile void *data, uint32_t size) {
  struct { uint32_t kind, detail, depth, size; uintptr_t pcs[MAX_FRAMES]; } event;
  event.kind = kind, event.detail = detail, event.depth = depth, event.size = size;
  for (uint32_t i = 0; i < depth; i++) event.pcs[i] = pcs[i];
  write_all(&event, 4 * sizeof(uint32_t) + depth * sizeof *pcs);
  write_all((const void *)data, size);
}

static int send_module(struct dl_phdr_info *module, size_t size, void *unused) {
  for (int i = 0; i < module->dlpi_phnum; i++) {
    const ElfW(Phdr) *segment = &module->dlpi_phdr[i];
    if (segment->p_type != PT_LOAD || !(segment->p_flags & PF_X)) continue;
    uintptr_t start = module->dlpi_addr + segment->p_vaddr;
    uintptr_t range[] = {start, start + segment->p_memsz, module->dlpi_addr};
    if ((uintptr_t)plain_longjmp - start < segment->p_memsz) libc = start, libc_end = range[1];
    send(MODULE, 0, range, COUNT(range), module->dlpi_name, strlen(module->dlpi_name));
  }
  return 0;
}

/* Stacks */

static int run_guarded(const uint8_t *data, size_t size);

static _Unwind_Reason_Code add_frame(struct _Unwind_Context *context, void *argument) {
  struct stack *stack = argument;
  int was_interrupted = 0;
  uintptr_t pc = _Unwind_GetIPInfo(context, &was_interrupted);
  uintptr_t function = _Unwind_GetRegionStart(context);
  if (!stack->depth && !was_interrupted) return _URC_NO_REASON; /* the signal handler's frames */
  if (!pc || function == (uintptr_t)run_guarded) return _URC_END_OF_STACK;
  stack->pcs[stack->depth] = was_interrupted ? pc : pc - 1;
  stack->functions[stack->depth] = function;
  return ++stack->depth < MAX_FRAMES ? _URC_NO_REASON : _URC_END_OF_STACK;
}

/* Records the stack that a signal interrupted. A damaged stack ends where unwinding faults. */
static void unwind(struct stack *stack) {
  stack->depth = 0;
  is_unwinding = 1;
  if (!sigsetjmp(after_unwinding, 0)) _Unwind_Backtrace(add_frame, stack);
  is_unwinding = 0;
}

/* Breakpoints */

static void overwrite(uintptr_t address, const uint8_t *code, size_t size) {
  uintptr_t page = address & -(uintptr_t)getpagesize(), length = address + size - page;
  if (syscall(SYS_mprotect, page, length, PROT_READ | PROT_WRITE | PROT_EXEC)) _exit(GIVE_UP);
  while (size--) ((volatile uint8_t *)address)[size] = code[size];
  syscall(SYS_mprotect, page, length, PROT_READ | PROT_EXEC);
}

static void patch(uintptr_t address, uint8_t byte) { overwrite(address, &byte, 1); }

static void add_trap(uintptr_t offset) {
  if (trap_count == MAX_TRAPS) return;
  traps[trap_count++] = (struct trap){base + offset, *(uint8_t *)(base + offset)};
  patch(base + offset, BREAKPOINT);
}

static struct trap *trap_at(uintptr_t address) {
  for (size_t i = 0; i < trap_count; i++)
    if (traps[i].address == address) return &traps[i];
  return NULL;
}

/* Failures */

static int is_main_thread(void) { return syscall(SYS_gettid) == main_thread; }

/* ASan's own siglongjmp would clear the skipped frames too, but from a signal stack it reads
 * /proc/self/maps, which takes as long as a hundred executions. */
static void abandon(const greg_t *registers, enum event kind, uint32_t detail,
                    const uintptr_t *pcs, uint32_t depth) {
  uintptr_t lowest = (registers[REG_RSP] - RED_ZONE) & -8, size = guard_frame - lowest;
  is_running = 0;
  send(kind, detail, pcs, depth, shared->input, shared->size);
  if (size > MAX_STACK) _exit(GIVE_UP); /* the target has switched to a stack of its own */
  if (unpoison) unpoison(lowest, size);
  /* The failure may have happened in a handler of the target, which blocks its signal. */
  syscall(SYS_rt_sigprocmask, SIG_SETMASK, &usual_mask, NULL, NSIG / 8);
  plain_longjmp(after_execution, 1);
}

/* Returns ASan's mark for the memory at an address, such as "freed" or "after a heap block". */
static uint32_t poison_at(uintptr_t address) {
  volatile uint32_t mark = 0;
  is_unwinding = 1; /* a wild address has no shadow memory */
  if (!sigsetjmp(after_unwinding, 0)) {
    mark = ASAN_SHADOW(address)[0];
    if (mark < 0x80) mark = ASAN_SHADOW(address)[1];
  }
  is_unwinding = 0;
  return mark;
}

static int take_control(int *argc, char ***argv, Target callback);

static void on_trap(struct trap *trap, greg_t *registers) {
  registers[REG_RIP] = trap->address;
  if (is_running && is_main_thread()) {
    struct stack stack;
    unwind(&stack);
    int is_access = trap->address == base + settings.access_error;
    uint32_t poison = is_access ? poison_at(registers[REG_RCX]) : 0;
    abandon(registers, TRAP, poison, stack.pcs, stack.depth);
  }
  patch(trap->address, trap->original);
  if (trap->address == base + settings.driver) registers[REG_RIP] = (greg_t)take_control;
}

static void on_signal(int number, siginfo_t *info, void *context) {
  greg_t *registers = ((ucontext_t *)context)->uc_mcontext.gregs;
  struct trap *trap = number == SIGTRAP ? trap_at(registers[REG_RIP] - 1) : NULL;
  if (is_unwinding && is_main_thread()) siglongjmp(after_unwinding, 1);
  if (trap) {
    on_trap(trap, registers);
    return;
  }
  if (settings.mode != FUZZ ? settings.reports_signals && getpid() == main_thread
                            : is_running && is_main_thread()) {
    struct stack stack;
    uintptr_t distance = (uintptr_t)info->si_addr - registers[REG_RSP] + 4096;
    enum event kind = number == SIGSEGV && distance < 65536 ? OVERFLOW : SIGNAL;
    unwind(&stack);
    if (settings.mode == FUZZ) abandon(registers, kind, number, stack.pcs, stack.depth);
    send(kind, number, stack.pcs, stack.depth, NULL, 0);
  }
  /* The binary's own handler takes over. A faulting instruction raises its signal again. */
  sigaction(number, &previous[number], NULL);
  if (info->si_code <= 0 || number == SIGTRAP) raise(number);
}

/* Hangs */

static volatile uint64_t ticked_execution, ticks;

static int contains(const uintptr_t *values, size_t count, uintptr_t value) {
  while (count--)
    if (values[count] == value) return 1;
  return 0;
}

/* Returns whether code belongs to libc or a sanitizer, which may hold its allocator's lock. */
static int is_runtime(uintptr_t pc) {
  if (libc <= pc && pc < libc_end) return 1;
  return settings.sanitizer_start <= pc - base && pc - base < settings.sanitizer_end;
}

static int is_recursive(const struct stack *stack, uintptr_t function) {
  uint32_t calls = 0;
  for (uint32_t i = 0; i < stack->depth; i++) calls += stack->functions[i] == function;
  return calls > 1;
}

/* Abandons an execution that exceeds its CPU time, or that loops where an earlier one did.
 * The looping function is the innermost one that was on the stack at every tick. */
static void check_for_hang(const greg_t *registers) {
  static uintptr_t known[MAX_HANGS];
  static struct stack common, now;
  static size_t known_count;
  if (ticked_execution != shared->executions) {
    ticked_execution = shared->executions, ticks = 0;
    return;
  }
  unwind(&now);
  /* The samples restart halfway, so that the work before the loop does not count. */
  if (!ticks++ || !common.depth || ticks == settings.timeout_ms / TICK_MS / 2) common = now;
  uint32_t kept = 0;
  for (uint32_t i = 0; i < common.depth; i++)
    if (contains(now.functions, now.depth, common.functions[i]))
      common.functions[kept++] = common.functions[i];
  common.depth = kept;
  uintptr_t looping = kept ? common.functions[0] : 0;
  int is_known = contains(known, known_count, looping);
  /* Any function of a recursion may happen to be the innermost one. */
  for (size_t i = 0; i < known_count && !is_known; i++)
    if (contains(common.functions, kept, known[i]) && is_recursive(&now, known[i]))
      looping = known[i], is_known = 1;
  if (ticks < (is_known ? KNOWN_HANG_TICKS : settings.timeout_ms / TICK_MS)) return;
  /* A callee may hold a lock, so a few ticks are spent waiting for the loop itself. */
  int patience = is_runtime(registers[REG_RIP]) ? 64 : is_recursive(&now, looping) ? 1 : 8;
  if (now.depth && now.functions[0] != looping && ticks % patience) return;
  if (!is_known && known_count < MAX_HANGS) known[known_count++] = looping;
  abandon(registers, HANG, 0, &looping, 1);
}

static void on_tick(int number, siginfo_t *info, void *context) {
  int saved_errno = errno;
  if (!is_unwinding && settings.mode != FUZZ) {
    struct stack stack;
    unwind(&stack);
    send(SAMPLE, 0, stack.pcs, stack.depth, NULL, 0);
  } else if (!is_unwinding && is_running) {
    check_for_hang(((ucontext_t *)context)->uc_mcontext.gregs);
  }
  errno = saved_errno;
}

/* Leaks */

static const void *recent_blocks[RECENT_BLOCKS];
static size_t allocated, freed;
static size_t (*allocation_stack)(const void *, uintptr_t *, size_t, int *);

static void on_malloc(const void *block, size_t size) {
  recent_blocks[allocated++ % RECENT_BLOCKS] = block;
}

static void on_free(const void *block) { freed++; }

/* Does the work of __asan_get_alloc_stack, which the linker removes from Rust programs. */
static size_t stored_stack(const void *block, uintptr_t *pcs, size_t capacity, int *thread) {
  struct trace { const uintptr_t *pcs; uint32_t depth, tag; } trace;
  void *chunk = ((void *(*)(const void *))(base + settings.find_block))(block);
  if (!chunk) return 0;
  uint32_t id = ((uint32_t (*)(void **))(base + settings.stack_id))(&chunk);
  trace = ((struct trace (*)(uint32_t))(base + settings.stored_stack))(id);
  size_t depth = trace.depth < capacity ? trace.depth : capacity;
  for (size_t i = 0; i < depth; i++) pcs[i] = trace.pcs[i] - 1;
  return depth;
}

static void watch_allocations(void) {
  int (*install)(void (*)(const void *, size_t), void (*)(const void *));
  install = runtime_function(settings.install_hooks, "__sanitizer_install_malloc_and_free_hooks");
  allocation_stack = dlsym(RTLD_DEFAULT, "__asan_get_alloc_stack");
  if (!allocation_stack && settings.find_block && settings.stack_id && settings.stored_stack)
    allocation_stack = stored_stack;
  if (install) install(on_malloc, on_free);
}

/* ASan records the stack of each malloc and free, which can take a third of the time. Only a leak
 * needs it here, so the stacks are short unless a block has recently outlived its execution. */
static uint64_t deep_until = DEEP_EXECUTIONS;

static void set_stack_depth(uint32_t frames) {
  if (settings.stack_depth) *(volatile uint32_t *)(base + settings.stack_depth) = frames;
}

/* Reports where the oldest block that outlived the execution was allocated. It may belong to a
 * cache, so each site is reported only at its 1st, 2nd, 4th, 8th... occurrence. */
static void report_survivor(void) {
  static uint32_t occurrences[LEAK_SITES];
  uintptr_t pcs[LEAK_FRAMES], site = 0;
  size_t depth = 0, count = allocated < RECENT_BLOCKS ? allocated : RECENT_BLOCKS;
  int thread;
  for (size_t i = 0; i < count && allocation_stack && !depth; i++)
    if (*ASAN_SHADOW((uintptr_t)recent_blocks[i]) != FREED)
      depth = allocation_stack(recent_blocks[i], pcs, COUNT(pcs), &thread);
  for (size_t i = 0; i < depth; i++) site = site * 31 + (pcs[i] & 0xFFF);
  uint32_t seen = ++occurrences[site % LEAK_SITES];
  if (!(seen & (seen - 1))) send(LEAK, 0, pcs, depth, shared->input, shared->size);
}

/* Signal handlers */

static void handle(int number, void (*handler)(int, siginfo_t *, void *), int flags) {
  struct sigaction action = {.sa_sigaction = handler}, old;
  action.sa_flags = SA_SIGINFO | SA_NODEFER | SA_RESTART | flags;
  if (!sigaction(number, &action, &old) && old.sa_sigaction != handler) previous[number] = old;
}

/* Returns whether a handler only reports the crash, as those of libFuzzer and the sanitizers do.
 * libFuzzer's handler for SIGSEGV calls the one that was installed before it. */
static int is_fatal(void *handler) {
  uintptr_t offset = (uintptr_t)handler - base;
  Dl_info module;
  if (handler == SIG_DFL || handler == on_signal) return 1;
  if (handler == SIG_IGN) return 0;
  if (offset == settings.segv_handler)
    return settings.upstream_handler && is_fatal(*(void **)(base + settings.upstream_handler));
  if (contains(settings.fatal_handlers, COUNT(settings.fatal_handlers), offset)) return 1;
  return dladdr(handler, &module) && strstr(module.dli_fname, "/libclang_rt.");
}

/* Handles a signal, unless the target does: it may turn the signal into an ordinary result. */
static int handle_if_fatal(int number, int flags) {
  struct sigaction current;
  if (sigaction(number, NULL, &current) || !is_fatal(current.sa_sigaction)) return 0;
  handle(number, on_signal, flags);
  return 1;
}

static void handle_failures(void) {
  static char spare_stack[1 << 17];
  static const int others[] = {SIGBUS, SIGABRT, SIGFPE, SIGILL};
  stack_t current;
  if (handle_if_fatal(SIGSEGV, SA_ONSTACK) && !sigaltstack(NULL, &current) &&
      current.ss_flags & SS_DISABLE)
    sigaltstack(&(stack_t){.ss_sp = spare_stack, .ss_size = sizeof spare_stack}, NULL);
  for (size_t i = 0; i < COUNT(others); i++) handle_if_fatal(others[i], 0);
  if (handle_if_fatal(SIGTRAP, 0)) return;
  for (; trap_count; trap_count--) /* the breakpoints would reach the target's handler */
    patch(traps[trap_count - 1].address, traps[trap_count - 1].original);
}

/* While fuzzing, only the main thread's time counts: the ticks then do not interrupt its waits,
 * and no execution is abandoned while its threads keep running. */
static void set_timer(int interval_ms) {
  struct timespec tick = {0, interval_ms * 1000000L};
  struct sigevent event = {.sigev_notify = SIGEV_THREAD_ID, .sigev_signo = TICK_SIGNAL};
  clockid_t clock = settings.mode == FUZZ ? CLOCK_THREAD_CPUTIME_ID : CLOCK_PROCESS_CPUTIME_ID;
  event._sigev_un._tid = main_thread;
  if (timer < 0) syscall(SYS_timer_create, clock, &event, &timer);
  syscall(SYS_timer_settime, timer, 0, &(struct itimerspec){tick, tick}, NULL);
}

/* Modes */

/* A sanitizer's memcpy would check both blocks first. */
static void copy(volatile void *to, const volatile void *from, size_t size) {
  __asm__ volatile("rep movsb" : "+D"(to), "+S"(from), "+c"(size) : : "memory");
}

static void add_to_history(const volatile void *data, size_t size) {
  size_t start = shared->history_end % HISTORY_BYTES;
  size_t first = size < HISTORY_BYTES - start ? size : HISTORY_BYTES - start;
  copy(shared->history + start, data, first);
  if (first < size) copy(shared->history, (const volatile char *)data + first, size - first);
  shared->history_end += size;
}

/* Keeps the inputs before a process's first failure, which may need the state that they left. */
static void remember_input(void) {
  uint32_t size = shared->size;
  if (has_abandoned || size > HISTORY_BYTES) return;
  add_to_history(shared->input, size);
  add_to_history(&size, sizeof size);
}

static int await_request(void) {
  char request;
  long count;
  do count = syscall(SYS_read, settings.requests, &request, 1);
  while (count < 0 && errno == EINTR);
  return count == 1;
}

static uint8_t mutate_start[JUMP_BYTES];
static uint64_t own_turn_end;

/* Takes the place of libFuzzer's mutator, which therefore keeps and counts a grammar's inputs like
 * its own. At the end of a batch, it waits until the driver has planned the next turn. */
static size_t next_of_batch(void *dispatcher, uint8_t *data, size_t size, size_t max_size) {
  static size_t position;
  uint32_t length;
  if (position == shared->batch_size) {
    position = 0;
    if (syscall(SYS_write, settings.requests, "", 1) != 1 || !await_request()) _exit(NO_PIPE);
  }
  if (!shared->batch_size) {
    own_turn_end = shared->executions + shared->own_executions;
    overwrite(base + settings.mutate, mutate_start, JUMP_BYTES);
    return ((Mutate)(base + settings.mutate))(dispatcher, data, size, max_size);
  }
  copy(&length, shared->batch + position, sizeof length);
  size = length < max_size ? length : max_size;
  copy(data, shared->batch + position + sizeof length, size);
  position += sizeof length + length;
  return size;
}

static void end_own_turn(void) {
  uint8_t jump[JUMP_BYTES] = {0x48, 0xB8, [10] = 0xFF, 0xE0}; /* mov rax, ADDRESS; jmp rax */
  Mutate address = next_of_batch;
  copy(jump + 2, &address, sizeof address);
  copy(mutate_start, (void *)(base + settings.mutate), JUMP_BYTES);
  overwrite(base + settings.mutate, jump, JUMP_BYTES);
  own_turn_end = UINT64_MAX;
}

static int lowest_free_file(void) {
  int file = syscall(SYS_dup, settings.events);
  syscall(SYS_close, file);
  return file;
}

/* Runs before the first execution, when libFuzzer has installed its own signal handlers. */
static void begin_executing(void) {
  struct stack unused;
  main_thread = syscall(SYS_gettid);
  plain_longjmp = dlsym(RTLD_NEXT, "siglongjmp");
  unpoison = runtime_function(settings.unpoison, "__asan_unpoison_memory_region");
  skipped_frames = runtime_function(settings.skipped_frames, "__asan_handle_no_return");
  unwind(&unused); /* the unwinder initializes itself, which a signal handler must not do */
  dl_iterate_phdr(send_module, NULL);
  if (settings.mode == FUZZ || settings.reports_signals) handle_failures();
  sigprocmask(SIG_SETMASK, NULL, &usual_mask);
  if (settings.finds_leaks) watch_allocations();
  first_free_file = lowest_free_file();
  handle(TICK_SIGNAL, on_tick, 0);
  if (settings.mode == FUZZ) set_timer(TICK_MS);
}

/* Erases the coverage of an abandoned execution, or libFuzzer would keep mutating its input. */
static void recover(void) {
  void *coverage = (void *)(base + settings.coverage);
  ((void (*)(void *))(base + settings.clear_counters))(coverage);
  if (settings.reset_depth) ((void (*)(void *))(base + settings.reset_depth))(coverage);
  if (skipped_frames) skipped_frames();
  has_abandoned = 1;
  int file = lowest_free_file();
  if (file < 0 || file > first_free_file + MAX_LEAKED_FILES) _exit(GIVE_UP);
}

static int run_guarded(const uint8_t *data, size_t size) {
  volatile int result = 0;
  if (!main_thread) begin_executing();
  shared->size = size < settings.capacity ? size : settings.capacity;
  copy(shared->input, data, shared->size);
  if (++shared->executions >= own_turn_end && settings.mutate) end_own_turn();
  shared->is_running = 1;
  allocated = freed = 0;
  guard_frame = (uintptr_t)__builtin_frame_address(0);
  if (sigsetjmp(after_execution, 0)) {
    recover();
  } else {
    is_running = 1;
    result = target(data, size);
    if (allocated > freed) {
      int was_short = settings.stack_depth && shared->executions > deep_until;
      deep_until = shared->executions + DEEP_EXECUTIONS;
      if (was_short) { /* libFuzzer's own leak check repeats the input, too */
        set_stack_depth(LEAK_FRAMES);
        remember_input();
        allocated = freed = ticked_execution = 0;
        target(data, size);
      }
    }
    is_running = 0;
    if (ticked_execution == shared->executions && ticks * TICK_MS > shared->slowest_ms)
      shared->slowest_ms = ticks * TICK_MS;
    if (allocated > freed) report_survivor();
    if (shared->executions >= deep_until) set_stack_depth(SHORT_FRAMES);
    remember_input();
  }
  shared->is_running = 0;
  return result;
}

static int run_watched(const uint8_t *data, size_t size) {
  if (!main_thread) begin_executing();
  set_timer(TICK_MS);
  int result = target(data, size);
  set_timer(0);
  return result;
}

/* Runs in a fork, which takes further requests because forking costs more than most inputs. */
static void run_shared_inputs(void) {
  int left = INPUTS_PER_FORK;
  prctl(PR_SET_PDEATHSIG, SIGKILL);
  main_thread = syscall(SYS_gettid);
  do {
    uint8_t *data = malloc(shared->size); /* with the exact size, so that ASan sees an overflow */
    copy(data, shared->input, shared->size);
    send(BEGAN, main_thread, NULL, 0, NULL, 0);
    run_watched(data, shared->size);
    free(data);
    if (!--left || !is_main_thread()) break;
    send(ENDED, 0, NULL, 0, NULL, 0);
  } while (await_request());
  _exit(0);
}

/* Takes the place of the first execution, when the binary has initialized itself. */
static int serve(const uint8_t *data, size_t size) {
  begin_executing();
  while (await_request()) {
    int status;
    pid_t child = fork();
    if (child < 0) break;
    if (!child) run_shared_inputs();
    while (waitpid(child, &status, 0) < 0)
      if (errno != EINTR) _exit(GIVE_UP);
    send(ENDED, status, NULL, 0, NULL, 0);
  }
  _exit(GIVE_UP);
}

static int take_control(int *argc, char ***argv, Target callback) {
  static const Target wrappers[] = {[FUZZ] = run_guarded, [WATCH] = run_watched, [SERVE] = serve};
  target = callback;
  sigaction(SIGTRAP, &previous[SIGTRAP], NULL);
  if (settings.mode == FUZZ) handle(SIGTRAP, on_signal, 0);
  Driver driver = (Driver)(base + settings.driver);
  return driver(argc, argv, wrappers[settings.mode]);
}

static int find_base(struct dl_phdr_info *module, size_t size, void *unused) {
  base = module->dlpi_addr;
  return 1; /* the first module is the binary */
}

__attribute__((constructor)) static void install(void) {
  char *text = getenv("FUZZFARM_PRELOAD"), *others = getenv("FUZZFARM_OTHER_PRELOADS");
  if (!text) return;
  uintptr_t *fields = (uintptr_t *)&settings;
  for (size_t i = 0; i < sizeof settings / sizeof *fields; i++)
    fields[i] = strtoul(text, &text, 10);
  dl_iterate_phdr(find_base, NULL);
  handle(SIGTRAP, on_signal, 0);
  add_trap(settings.driver);
  for (uintptr_t offset; (offset = strtoul(text, &text, 10));) add_trap(offset);
  fcntl(settings.events, F_SETFD, FD_CLOEXEC);
  if (settings.mode != WATCH) {
    size_t size = sizeof *shared + settings.capacity;
    shared = mmap(NULL, size, PROT_READ | PROT_WRITE, MAP_SHARED, settings.shared, 0);
    if (shared == MAP_FAILED) _exit(GIVE_UP);
  }
  /* Programs that the binary starts must not load this library. */
  unsetenv("FUZZFARM_PRELOAD");
  if (others) setenv("LD_PRELOAD", others, 1); else unsetenv("LD_PRELOAD");
}
