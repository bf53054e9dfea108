package ui

import (
	"path/filepath"

	reported "barnabas/internal/protocol/problem"
)

// connection names the cluster in the commands that the UI prints.
func (r *request) connection() reported.Connection {
	if r.session != nil {
		return reported.Connection{Profile: "YOUR_PROFILE"} // the UI's own file does not log the person in
	}

	// The reader's shell is seldom in the directory in which the UI was started.
	o := r.server.options
	return reported.Connection{BootstrapServer: o.Bootstrap, CommandConfig: absolute(o.CommandConfig)}
}

// commandLine returns a command of barnabas for this cluster, as a line for a POSIX shell.
func (r *request) commandLine(arguments ...string) string {
	return reported.Remedy{Command: arguments}.CommandLine(r.connection())
}

// absolute leaves a path as it is if it is empty, or if the working directory is unknown.
func absolute(path string) string {
	if resolved, err := filepath.Abs(path); path != "" && err == nil {
		return resolved
	}
	return path
}
