package listing

import (
	"errors"
	"io/fs"
	"os"
	"slices"

	"barnabas/internal/storage/manifest"
	"barnabas/internal/storage/segment"
)

// Rewriting a manifest costs as much as the log is long. So the changes to a large one are appended
// to a journal, which takes the place of the ownership marker. Release 0.4.0 removes the journal as it
// does any *.deleted file, finds no marker, and imports the log. A clean shutdown leaves no journal.
//
// An import asks the other replicas for whatever the manifest's file lists and the directory lacks,
// and keeps only the damage that this file knows. Hence invariant 3: beside a journal, the file
// lists no segment that has been removed or replaced, and a log with damage has no journal.

// JournalFrom is the size from which a manifest gets a journal. A smaller one fits a page.
// Only tests change it.
var JournalFrom = 4 << 10

// A journal that exceeds journalGrowth times its manifest, and JournalSlack, is folded into it. That
// bounds the cost of loading, and adds a constant share to each change. Rolls alone never get there.
const (
	journalGrowth = 8
	JournalSlack  = 64 << 10
	// segmentEntrySize is about the least that a segment adds to a manifest.
	segmentEntrySize = 64
)

// journal is the saved state of a large manifest, whether or not it has changes in a journal yet.
type journal struct {
	segment.StoredManifest
	// foldedSize is the size of the whole manifest when it was last written or read.
	foldedSize int
	// swapped is set once the manifest's replacement has been swapped in.
	swapped bool
	// foldDue makes the next save write the whole manifest.
	foldDue bool
}

// newJournal returns nil for a manifest that is cheap to rewrite, or that must be rewritten.
func newJournal(stored segment.StoredManifest, size int) *journal {
	if !stored.Journaled && (size < JournalFrom || !allIntact(stored.Manifest.Segments)) {
		return nil
	}
	return &journal{StoredManifest: stored, foldedSize: size}
}

func allIntact(segments []manifest.Segment) bool {
	return !slices.ContainsFunc(segments, func(s manifest.Segment) bool { return s.State != manifest.Intact })
}

// started reports whether the journal's file exists. j may be nil.
func (j *journal) started() bool { return j != nil && j.Journaled }

// journalTakes reports whether the next save may be a change in the journal.
func (w *Writer) journalTakes(why Reason) bool {
	j := w.journal
	if j == nil || j.foldDue {
		return false
	}
	if why == BeforeRemoval && j.FileLists { // invariant 3
		return false
	}
	if len(w.outdated) > 0 || len(w.skipped) > 0 || j.Manifest.TopicID != w.topicID {
		return false
	}
	size := max(j.foldedSize, segmentEntrySize*len(j.Manifest.Segments))
	return j.Commit.Length <= journalGrowth*int64(size)+JournalSlack
}

// FoldJournal makes the next save write the whole manifest.
func (w *Writer) FoldJournal() {
	if w.journal != nil {
		w.journal.foldDue = true
	}
}

// errNotJournaled means that the whole manifest must be written.
var errNotJournaled = errors.New("the journal cannot take the change")

// journalChange saves how the log differs from its manifest, and gives that the head of next.
func (w *Writer) journalChange(next *manifest.Manifest, segs []*segment.Segment) error {
	change := w.journal.Manifest.ChangeTo(next, w.entries(segs))
	for _, splice := range change.Segments {
		if !allIntact(splice.Insert) {
			return errNotJournaled
		}
	}
	return w.commitChange(change)
}

// Swapped records that the replacement of the last save has been swapped in.
func (w *Writer) Swapped() {
	if j := w.journal; j != nil {
		j.swapped = j.Manifest.Replacement != nil
	}
}

// SaveNextSwap is a shortcut of Save for the cleaner, which replaces each segment of an undamaged log in
// turn. Between two swaps it visits no other segment, and leaves additions to the next checkpoint.
// If it returns false, the caller must use Save.
func (w *Writer) SaveNextSwap(src Source) (handled bool, err error) {
	followsSwap := w.journalTakes(BeforeRemoval) && w.journal.swapped && w.saved.base >= src.Replacement.End
	if !followsSwap {
		return false, nil
	}
	next := w.head(src)
	next.Unvalidated = w.journal.Manifest.Unvalidated
	err = w.commitChange(w.journal.Manifest.ChangeAfterSwap(next))
	if err == errNotJournaled || w.mayRetry(err) {
		return false, nil
	}
	return true, w.dir.Disk().FailOn(err)
}

// commitChange makes a change durable. After an error, the journal takes no more.
func (w *Writer) commitChange(change manifest.Change) error {
	j := w.journal
	lines := change.Encode()
	j.foldDue = true // until the change is committed
	var err error
	if j.Journaled {
		err = w.appendToJournal(lines)
	} else {
		err = w.createJournal(j.Manifest.Owner, j.Commit, lines)
	}
	if errors.Is(err, fs.ErrNotExist) { // someone has removed it
		return errNotJournaled
	}
	if err != nil {
		return err
	}
	if !j.Journaled {
		w.outdated = append(w.outdated, j.OwnershipFile())
		j.Journaled = true
	}
	j.Commit = j.Commit.After(lines)
	j.swapped = false
	j.foldDue = !j.Manifest.Apply(change)
	return nil
}

// appendToJournal writes a change, and commits it once it is durable.
func (w *Writer) appendToJournal(lines []byte) error {
	j := w.journal
	file, err := w.dir.OpenFile(j.OwnershipFile(), os.O_WRONLY)
	if err != nil {
		return err
	}
	write := func(data []byte, at int64) error {
		if _, err := file.WriteAt(data, at); err != nil {
			return err
		}
		return w.dir.Disk().SyncFile(file)
	}
	err = write(lines, j.Commit.Length)
	if err == nil {
		err = write(j.Commit.After(lines).Header(), 0)
	}
	return errors.Join(err, file.Close())
}

// createJournal makes a journal with one change durable, with its name. It counts only once its
// owner's manifest is in place and has no marker.
func (w *Writer) createJournal(owner string, first manifest.Commit, lines []byte) error {
	return w.createOwnershipFile(manifest.JournalName(owner), append(first.After(lines).Header(), lines...))
}
