//go:build !linux

package origin

import "fmt"

// identify leaves out the birth time, which copies keep on macOS and the BSDs.
func identify(_ string, inode uint64) string { return fmt.Sprint(inode) }
