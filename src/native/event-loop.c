/*
 * Records event loop utilization in memory that another process reads. A prepare handle runs before
 * each poll, and a check handle after it. Neither keeps the loop from sleeping, so an idle process
 * is never woken. src/system/event-loop.ts describes the layout.
 * Also counts the requests that the loop waits for.
 */

#include "calls.h"

#include <uv.h>

enum { BUSY, BUSY_SINCE, LONGEST, SECONDS = 8, NUMBERS = LONGEST + 2 * SECONDS };

/* One per process, never freed. Only the main thread records. */
static struct {
  uv_prepare_t prepare;
  uv_check_t check;
  volatile double *numbers;
  /* The value of working_time() at the end of the last turn. */
  double turn_start;
} recorder;

static double now_ms(void) {
  return (double)uv_hrtime() / 1e6;
}

/* A clock that stops while the loop is waiting for events. */
static double working_time(uv_loop_t *loop, double now) {
  return now - (double)uv_metrics_idle_time(loop) / 1e6;
}

static void before_poll(uv_prepare_t *handle) {
  double now = now_ms(), turn_end = working_time(handle->loop, now);
  double turn = turn_end - recorder.turn_start;
  recorder.turn_start = turn_end;
  recorder.numbers[BUSY_SINCE] = 0;
  recorder.numbers[BUSY] += turn;

  uint64_t second = (uint64_t)(now / 1000);
  volatile double *longest = recorder.numbers + LONGEST + 2 * (second % SECONDS);
  if (longest[0] == (double)second && longest[1] >= turn) return;
  longest[1] = turn;
  longest[0] = (double)second;
}

/* libuv runs I/O callbacks inside its poll phase, so the turn started earlier than now. */
static void after_poll(uv_check_t *handle) {
  double now = now_ms();
  recorder.numbers[BUSY_SINCE] = now - (working_time(handle->loop, now) - recorder.turn_start);
}

void note_event_loop_busy(const struct uv_loop_s *loop) {
  if (loop != recorder.prepare.loop) return;
  if (recorder.numbers[BUSY_SINCE] == 0) recorder.numbers[BUSY_SINCE] = now_ms();
}

/*
 * recordEventLoop(numbers): starts recording into a Float64Array, whose memory must never be freed.
 */
static napi_value record_event_loop(napi_env env, napi_callback_info info) {
  napi_value values[1];
  napi_typedarray_type type;
  size_t length;
  void *data;
  uv_loop_t *loop;
  CHECK(arguments(env, info, 1, values));
  CHECK(napi_get_typedarray_info(env, values[0], &type, &length, &data, NULL, NULL));
  CHECK(napi_get_uv_event_loop(env, &loop));
  if (type != napi_float64_array || length < NUMBERS) return number(env, -EINVAL);
  if (recorder.numbers != NULL) return number(env, -EALREADY);

  double now = now_ms();
  recorder.numbers = data;
  recorder.numbers[BUSY_SINCE] = now;
  recorder.turn_start = working_time(loop, now);
  /* libuv documents that these four always succeed. */
  (void)uv_prepare_init(loop, &recorder.prepare);
  (void)uv_prepare_start(&recorder.prepare, before_poll);
  (void)uv_check_init(loop, &recorder.check);
  (void)uv_check_start(&recorder.check, after_poll);
  uv_unref((uv_handle_t *)&recorder.prepare);
  uv_unref((uv_handle_t *)&recorder.check);
  return number(env, 0);
}

enum { REQUESTS, DNS_RESOLVERS, COUNTS };

static void count_handle(uv_handle_t *handle, void *data) {
  int64_t *counts = data;
  /* Node.js has one write request at a time on a stream, and a client can stall it forever. */
  bool is_stream = handle->type == UV_TCP || handle->type == UV_NAMED_PIPE || handle->type == UV_TTY;
  if (is_stream && uv_stream_get_write_queue_size((uv_stream_t *)handle) > 0) counts[REQUESTS]--;
  /* c-ares makes no libuv request, but Node.js runs a repeating timer while it has a query open. */
  if (handle->type == UV_TIMER && uv_is_active(handle) && uv_has_ref(handle) &&
      uv_timer_get_repeat((uv_timer_t *)handle) > 0) {
    counts[DNS_RESOLVERS]++;
  }
}

/* countLoopRequests(): returns [libuv requests other than stream writes, busy DNS resolvers]. */
static napi_value count_loop_requests(napi_env env, napi_callback_info info) {
  (void)info;
  uv_loop_t *loop;
  CHECK(napi_get_uv_event_loop(env, &loop));
  int64_t counts[COUNTS] = { [REQUESTS] = loop->active_reqs.count };
  uv_walk(loop, count_handle, counts);
  return list(env, counts, COUNTS);
}

const struct function event_loop_calls[] = {
  { "recordEventLoop", record_event_loop },
  { "countLoopRequests", count_loop_requests },
  { NULL },
};
