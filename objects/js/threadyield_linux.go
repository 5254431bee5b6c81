package js

import "golang.org/x/sys/unix"

// yieldThread gives the processor to another runnable thread, if there is one.
func yieldThread() { _, _, _ = unix.Syscall(unix.SYS_SCHED_YIELD, 0, 0, 0) } // it cannot fail
