/*
 * Copies the main thread's JavaScript stack into shared memory on a signal from the parent, even
 * during an endless loop. The signal handler wakes a thread, which asks V8 for an interrupt, in
 * which the main thread writes its frames. No JavaScript runs for this.
 * src/features/monitoring/stacks/stack-record.ts reads the result.
 */

#include "calls.h"

#ifdef __linux__
#include <pthread.h>
#include <semaphore.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdio.h>
#include <time.h>

/*
 * Node-API has no call for this, so V8's public C++ API is linked weakly, as in heap-limit.c. A
 * mangled name covers the parameters but not the result, so stack-signal.ts lists the versions of
 * Node.js that have these types. Both are trivially copyable, and so are returned as in C.
 */
/* v8::Local<T>. Its content is both the `this` of T's methods and a napi_value, or NULL. */
struct local {
  napi_value value;
};
/* v8::Location, which counts from 0. */
struct location {
  int line, column;
};
/* kExposeFramesAcrossSecurityOrigins. Without it V8 needs a current context, and may have none. */
enum { FRAMES_OF_ALL_CONTEXTS = 1 << 8 };

#define FROM_V8(name) __asm__(name) __attribute__((weak, visibility("default")))
void *current_isolate(void) FROM_V8("_ZN2v87Isolate10GetCurrentEv");
void request_interrupt(void *isolate, void (*callback)(void *isolate, void *data), void *data)
  FROM_V8("_ZN2v87Isolate16RequestInterruptEPFvPS0_PvES2_");
struct local current_stack(void *isolate, int max_frames, int options)
  FROM_V8("_ZN2v810StackTrace17CurrentStackTraceEPNS_7IsolateEiNS0_17StackTraceOptionsE");
int count_frames(void *stack) FROM_V8("_ZNK2v810StackTrace13GetFrameCountEv");
struct local get_frame(void *stack, void *isolate, uint32_t index)
  FROM_V8("_ZNK2v810StackTrace8GetFrameEPNS_7IsolateEj");
struct location get_location(void *frame) FROM_V8("_ZNK2v810StackFrame11GetLocationEv");
int get_script_id(void *frame) FROM_V8("_ZNK2v810StackFrame11GetScriptIdEv");
struct local get_name(void *frame) FROM_V8("_ZNK2v810StackFrame15GetFunctionNameEv");
struct local get_file(void *frame) FROM_V8("_ZNK2v810StackFrame24GetScriptNameOrSourceURLEv");
struct local get_map_url(void *frame) FROM_V8("_ZNK2v810StackFrame25GetScriptSourceMappingURLEv");

enum {
  MAX_FRAMES = 200,
  /* The sizes of a frame's strings, with their NULs. Longer ones are cut. */
  POSITION_SIZE = 24,
  NAME_SIZE = 256,
  FILE_SIZE = 1024,
  /* The most that a frame takes if its source map is left out. */
  FRAME_SIZE = POSITION_SIZE + NAME_SIZE + FILE_SIZE + 1,
  /* The thread needs almost none. glibc puts thread-local storage there too. */
  THREAD_STACK_SIZE = 256 * 1024,
};

struct record {
  /* A sequence lock: odd during a write, and different after each. */
  _Atomic uint32_t sequence;
  uint32_t length;
  /* From the request to the interrupt, in microseconds: all of it, and the main thread's CPU time. */
  uint32_t delay_us, cpu_delay_us;
  /* For each frame, four strings with a NUL: "line:column", name, file and sourceMappingURL. */
  char text[];
};

static struct {
  pid_t parent;
  sem_t signals;
  /* Set until V8 interrupts, so that requests do not pile up while no JavaScript runs. */
  atomic_bool is_requested;
  /* When that request was made, on CLOCK_MONOTONIC and on cpu_clock; 0 until the clock is read. */
  _Atomic uint64_t requested_at_us, requested_at_cpu_us;
  /* The CPU time of the main thread. */
  clockid_t cpu_clock;
  /* Keeps the isolate alive while the thread uses it. */
  pthread_mutex_t lock;
  /* NULL once the environment is torn down. Only the main thread changes it. */
  void *isolate;
  napi_env env;
  struct record *record;
  size_t text_size;
} stacks = { .lock = PTHREAD_MUTEX_INITIALIZER };

/* Returns 0 after a failure. */
static uint64_t read_clock_us(clockid_t clock) {
  struct timespec now;
  if (clock_gettime(clock, &now) != 0) return 0;
  return (uint64_t)now.tv_sec * 1000000 + (uint64_t)now.tv_nsec / 1000;
}

/* Returns 0 if either time is unknown. */
static uint32_t measure_delay_us(clockid_t clock, uint64_t start) {
  uint64_t now = read_clock_us(clock);
  if (start == 0 || now < start) return 0;
  return now - start > UINT32_MAX ? UINT32_MAX : (uint32_t)(now - start);
}

/* Copies a string and a NUL into at most `size` bytes, and returns their end. */
static char *append(char *at, struct local string, size_t size) {
  size_t length = 0;
  /* A missing string leaves the field empty, and so does a failure. */
  if (string.value != NULL) (void)napi_get_value_string_utf8(stacks.env, string.value, at, size, &length);
  at[length] = '\0';
  return at + length + 1;
}

/* Writes the innermost frames, and returns the length of the text. */
static size_t write_frames(void *isolate, char *text) {
  void *stack = current_stack(isolate, MAX_FRAMES, FRAMES_OF_ALL_CONTEXTS).value;
  int count = stack == NULL ? 0 : count_frames(stack);
  int scripts[MAX_FRAMES];
  char *at = text;
  for (int i = 0; i < count; i++) {
    void *frame = get_frame(stack, isolate, (uint32_t)i).value;
    struct location where = get_location(frame);
    at += snprintf(at, POSITION_SIZE, "%d:%d", where.line + 1, where.column + 1) + 1;
    at = append(at, get_name(frame), NAME_SIZE);
    at = append(at, get_file(frame), FILE_SIZE);
    /* An inline map is long. So only a script's first frame has it, and later frames keep room. */
    scripts[i] = get_script_id(frame);
    int first = 0;
    while (scripts[first] != scripts[i]) first++;
    size_t room = stacks.text_size - (size_t)(at - text) - (size_t)(count - i - 1) * FRAME_SIZE;
    at = append(at, first == i ? get_map_url(frame) : (struct local){ NULL }, room);
  }
  return (size_t)(at - text);
}

/* V8 calls this on the main thread, at a point where it may also collect garbage. */
static void on_interrupt(void *isolate, void *data) {
  (void)data;
  napi_handle_scope scope;
  uint32_t delay_us = measure_delay_us(CLOCK_MONOTONIC, stacks.requested_at_us);
  uint32_t cpu_delay_us = measure_delay_us(stacks.cpu_clock, stacks.requested_at_cpu_us);
  atomic_store(&stacks.is_requested, false);
  if (stacks.isolate == NULL || napi_open_handle_scope(stacks.env, &scope) != napi_ok) return;
  struct record *record = stacks.record;
  /* Not an increment: an earlier worker with this record may have died during a write. */
  atomic_fetch_or(&record->sequence, 1);
  atomic_thread_fence(memory_order_release);
  record->delay_us = delay_us;
  record->cpu_delay_us = cpu_delay_us;
  record->length = (uint32_t)write_frames(isolate, record->text);
  atomic_fetch_add(&record->sequence, 1);
  (void)napi_close_handle_scope(stacks.env, scope);
}

/* RequestInterrupt locks and allocates, so the signal handler leaves it to this thread. */
static void *request_interrupts(void *data) {
  (void)data;
  while (sem_wait(&stacks.signals) == 0 || errno == EINTR) {
    pthread_mutex_lock(&stacks.lock);
    if (stacks.isolate != NULL && !atomic_exchange(&stacks.is_requested, true)) {
      stacks.requested_at_us = stacks.requested_at_cpu_us = 0;
      request_interrupt(stacks.isolate, on_interrupt, NULL);
      /* Only now, so that the delay does not include a time in which this thread had no CPU. */
      stacks.requested_at_us = read_clock_us(CLOCK_MONOTONIC);
      stacks.requested_at_cpu_us = read_clock_us(stacks.cpu_clock);
    }
    pthread_mutex_unlock(&stacks.lock);
  }
  return NULL;
}

/* May run on any thread. sem_post is async-signal-safe. inspector.c explains the check. */
static void on_stack_signal(int signal, siginfo_t *info, void *context) {
  (void)signal;
  (void)context;
  int saved_errno = errno;
  if (info->si_code == SI_USER && info->si_pid == stacks.parent) (void)sem_post(&stacks.signals);
  errno = saved_errno;
}

/*
 * Runs before Node.js frees the isolate. process.exit() skips this, but frees no isolate either.
 * The handler stays, because a late signal would otherwise kill the process.
 */
static void forget_isolate(void *data) {
  (void)data;
  pthread_mutex_lock(&stacks.lock);
  stacks.isolate = NULL;
  pthread_mutex_unlock(&stacks.lock);
}

/* Returns 0 or an errno. The thread inherits a full mask, so it takes none of the app's signals. */
static int start_thread(void) {
  pthread_attr_t attributes;
  pthread_t thread;
  sigset_t all, previous;
  int error = pthread_attr_init(&attributes);
  if (error != 0) return error;
  /* If this fails, the default size works too. */
  (void)pthread_attr_setstacksize(&attributes, THREAD_STACK_SIZE);
  sigfillset(&all);
  pthread_sigmask(SIG_SETMASK, &all, &previous);
  error = pthread_create(&thread, &attributes, request_interrupts, NULL);
  pthread_sigmask(SIG_SETMASK, &previous, NULL);
  pthread_attr_destroy(&attributes);
  return error != 0 ? error : pthread_detach(thread);
}

/*
 * writeStacksAt(signal, sender, bytes): makes this signal from the pid `sender` write the caller's
 * stack into `bytes`, which must never be freed. After a failure the signal has no handler.
 */
static napi_value write_stacks_at(napi_env env, napi_callback_info info) {
  napi_value values[3];
  int signal;
  void *bytes;
  size_t size;
  bool has_v8 = current_isolate && request_interrupt && current_stack && count_frames && get_frame &&
                get_location && get_script_id && get_name && get_file && get_map_url;
  if (!has_v8) return number(env, -ENOTSUP);
  if (stacks.env != NULL) return number(env, -EALREADY);
  CHECK(arguments(env, info, 3, values));
  CHECK(napi_get_value_int32(env, values[0], &signal));
  CHECK(napi_get_value_int32(env, values[1], &stacks.parent));
  CHECK(napi_get_buffer_info(env, values[2], &bytes, &size));
  if (size < sizeof(struct record) + MAX_FRAMES * FRAME_SIZE) return number(env, -ENOBUFS);
  if (sem_init(&stacks.signals, 0, 0) != 0) return outcome(env, -1);
  CHECK(napi_add_env_cleanup_hook(env, forget_isolate, NULL));
  stacks.env = env;
  stacks.isolate = current_isolate();
  stacks.record = bytes;
  stacks.text_size = size - sizeof(struct record);
  int error = pthread_getcpuclockid(pthread_self(), &stacks.cpu_clock);
  if (error == 0) error = start_thread();
  if (error != 0) return number(env, -error);
  struct sigaction action = { .sa_sigaction = on_stack_signal, .sa_flags = SA_SIGINFO | SA_RESTART };
  return outcome(env, sigaction(signal, &action, NULL));
}
#endif

const struct function stack_calls[] = {
  { "writeStacksAt", ONLY_LINUX(write_stacks_at) },
  { NULL },
};
