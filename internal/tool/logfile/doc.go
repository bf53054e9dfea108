// Package logfile implements the commands that read a broker's files directly:
// dump-log, check-log, and restore-records, which produces the records of a
// set-aside file to a topic. They never modify the files that they read.
package logfile
