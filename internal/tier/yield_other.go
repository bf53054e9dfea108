//go:build !linux

package tier

func yieldThread() {}
