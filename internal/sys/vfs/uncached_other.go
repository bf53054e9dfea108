//go:build !linux

package vfs

const directFlag = 0
