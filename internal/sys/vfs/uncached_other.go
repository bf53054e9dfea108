//go:build !linux

package vfs

const directFlag = 0

func directAlignment(int) int { return 0 }
