//go:build !linux

package real

import "syscall"

func dieWithParent() *syscall.SysProcAttr { return &syscall.SysProcAttr{} }

// stopped takes SIGSTOP to act at once.
func stopped(int) bool { return true }
