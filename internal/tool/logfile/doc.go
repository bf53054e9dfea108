// Package logfile implements the commands that read log directories without a
// broker: dump-log and check-log. They never modify the files that they read.
package logfile
