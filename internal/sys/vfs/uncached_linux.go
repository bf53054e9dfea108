package vfs

import "syscall"

const directFlag = syscall.O_DIRECT
