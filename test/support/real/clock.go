package real

import (
	"bytes"
	"debug/elf"
	"debug/gosym"
	endian "encoding/binary"
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"syscall"
	"testing"
	"time"
)

// WallClock shifts the wall clock of one Go program, and leaves its monotonic clock alone.
//
// Go reads the clock through the vDSO, which neither libfaketime nor a time namespace can shift.
// So a copy of the binary gets an addition in the runtime's time.now. That needs no compiler
// and no code in the product, and works for earlier releases. The times of files stay right.
//
//	MOVQ vdsoClockgettimeSym(SB), AX      CALL *vdsoClockgettimeSym(SB)
//	CMPQ AX, $0                       ->  ADDQ $seconds, 16(SP)
//	JEQ  fallback
//	CALL AX
type WallClock struct {
	// Binary is the copy. It begins with the right time.
	Binary string

	offset, address int64 // of the seconds, in the file and in memory
}

// readsWallClock matches the instructions on the left, in hexadecimal.
var readsWallClock = regexp.MustCompile(`488b05.{8}4883f80074..ffd0`)

// NewWallClock copies a binary. It skips the test on other platforms than linux/amd64.
func NewWallClock(t testing.TB, original string) *WallClock {
	t.Helper()
	if runtime.GOOS != "linux" || runtime.GOARCH != "amd64" {
		t.Skip("shifting a process's clock needs linux/amd64")
	}
	program, err := os.ReadFile(original)
	if err != nil {
		t.Fatal(err)
	}
	offset, address, err := findClockCall(program)
	if err != nil {
		t.Fatalf("finding the clock call in %s failed: %v", original, err)
	}

	// The operand is relative to the end of its instruction, which becomes a byte shorter.
	operand := endian.LittleEndian.Uint32(program[offset+3:]) + 1
	code := endian.LittleEndian.AppendUint32([]byte{0xff, 0x15}, operand)
	code = append(code, 0x48, 0x81, 0x44, 0x24, 0x10)
	copy(program[offset:], endian.LittleEndian.AppendUint32(code, 0))

	seconds := int64(len(code))
	c := &WallClock{Binary: filepath.Join(t.TempDir(), "barnabas"), offset: offset + seconds, address: address + seconds}
	writeProgram(t, c.Binary, program, 0)
	return c
}

func findClockCall(program []byte) (offset, address int64, err error) {
	file, err := elf.NewFile(bytes.NewReader(program))
	if err != nil {
		return 0, 0, err
	}
	text, lines := file.Section(".text"), file.Section(".gopclntab")
	if text == nil || lines == nil || file.Type != elf.ET_EXEC {
		return 0, 0, errors.New("not a Go program with fixed addresses")
	}
	table, err := gosym.NewTable(nil, gosym.NewLineTable(program[lines.Offset:][:lines.Size], text.Addr))
	if err != nil {
		return 0, 0, err
	}
	now := table.LookupFunc("time.now")
	if now == nil {
		return 0, 0, errors.New("no function time.now")
	}

	start := now.Entry - text.Addr + text.Offset
	match := readsWallClock.FindStringIndex(fmt.Sprintf("%x", program[start:][:now.End-now.Entry]))
	if match == nil {
		return 0, 0, errors.New("time.now has changed; compare WallClock with Go's runtime/time_linux_amd64.s")
	}
	within := int64(match[0] / 2)
	return int64(start) + within, int64(now.Entry) + within, nil
}

// Set shifts the clock of later runs of Binary, which must not be running.
func (c *WallClock) Set(t testing.TB, by time.Duration) {
	t.Helper()
	writeProgram(t, c.Binary, encodeShift(by), c.offset)
}

// Step shifts the clock of a running process of Binary, relative to the right time.
func (c *WallClock) Step(t testing.TB, p *Process, by time.Duration) {
	t.Helper()
	writeProgram(t, fmt.Sprintf("/proc/%d/mem", p.PID()), encodeShift(by), c.address)
}

// encodeShift limits a shift to the 68 years that the instruction can hold.
func encodeShift(by time.Duration) []byte {
	seconds := min(max(int64(by/time.Second), math.MinInt32), math.MaxInt32)
	return endian.LittleEndian.AppendUint32(nil, uint32(seconds))
}

func writeProgram(t testing.TB, path string, data []byte, at int64) {
	t.Helper()
	// A child that inherited the descriptor would make the file too busy to be run.
	syscall.ForkLock.RLock()
	defer syscall.ForkLock.RUnlock()

	file, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE, 0o755)
	if err != nil {
		t.Fatal(err)
	}
	_, err = file.WriteAt(data, at)
	if err := errors.Join(err, file.Close()); err != nil {
		t.Fatal(err)
	}
}
