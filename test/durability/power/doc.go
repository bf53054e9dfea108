// Package power tests what an application sees after a power loss, with real processes on
// file systems that lose what was not fsynced. It also tests clean restarts beside slow fsyncs.
package power
