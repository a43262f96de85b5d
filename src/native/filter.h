/* The seccomp filter that the launcher installs in a kid. */

#pragma once

/*
 * Denies the system calls listed in filter.c to this process and its descendants. Requires
 * no_new_privs. Returns 0, or -1 and errno; ENOSYS means that the system or architecture has no
 * such filter.
 */
int refuse_calls(void);
