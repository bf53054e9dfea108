package quorum

import (
	"context"
	"fmt"
	"log/slog"
)

// raftPanic is the value with which Raft reports a broken invariant.
type raftPanic string

// raftLogger implements raft.Logger. Raft's messages name directories and internal
// states, so all but its errors are logged at debug level.
type raftLogger struct{ log *slog.Logger }

func (l raftLogger) Debug(...any)                {}
func (l raftLogger) Debugf(string, ...any)       {}
func (l raftLogger) Info(v ...any)               { l.Infof("%s", fmt.Sprint(v...)) }
func (l raftLogger) Warning(v ...any)            { l.Info(v...) }
func (l raftLogger) Warningf(f string, v ...any) { l.Infof(f, v...) }
func (l raftLogger) Error(v ...any)              { l.Errorf("%s", fmt.Sprint(v...)) }
func (l raftLogger) Errorf(f string, v ...any) {
	l.log.Error("raft error", "err", fmt.Sprintf(f, v...))
}
func (l raftLogger) Fatal(v ...any)            { l.Panic(v...) }
func (l raftLogger) Fatalf(f string, v ...any) { l.Panicf(f, v...) }
func (l raftLogger) Panic(v ...any)            { panic(raftPanic(fmt.Sprint(v...))) }
func (l raftLogger) Panicf(f string, v ...any) { panic(raftPanic(fmt.Sprintf(f, v...))) }

func (l raftLogger) Infof(f string, v ...any) {
	if l.log.Enabled(context.Background(), slog.LevelDebug) {
		l.log.Debug("raft event", "event", fmt.Sprintf(f, v...))
	}
}
