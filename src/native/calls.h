/*
 * The tables of everything in preforkd's addon: one of functions for each subject, in the file of the same name.
 */

#pragma once

#include "napi.h"

extern const struct function address_calls[], descriptor_calls[], event_loop_calls[], inspector_calls[], option_calls[],
  process_calls[], socket_calls[], watch_calls[];

/* Notes that this event loop has stopped waiting, if it is the one that event-loop.c records. */
struct uv_loop_s;
void note_event_loop_busy(const struct uv_loop_s *loop);

/* Numbers that the system defines. The table ends with a NULL name. */
extern const struct constant {
  const char *name;
  int value;
} constants[];

/* The result of a function that has found the reason itself. */
static inline int fail_with(int error) {
  errno = error;
  return -1;
}
