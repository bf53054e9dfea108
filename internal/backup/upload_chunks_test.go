package backup

import (
	"testing"
	"time"
)

func TestConcurrentUploadsFitTheMachine(t *testing.T) {
	for _, c := range []struct{ configured, cores, memoryMiB, want int }{
		{0, 1, 256, 4}, {0, 8, 16384, 16}, {0, 64, 512, 8}, {0, 64, 65536, 32}, {1, 64, 65536, 1},
	} {
		if got := concurrentUploads(c.configured, c.cores, int64(c.memoryMiB)<<20); got != c.want {
			t.Errorf("concurrent uploads = %d for %+v, want %d", got, c, c.want)
		}
	}
}

func TestARequestGrowsOnlyWhileItEndsInTime(t *testing.T) {
	for name, c := range map[string]struct {
		response uploadResponse
		took     time.Duration
		want     int
	}{
		"a fast store":       {uploadResponse{Bytes: chunkBytes, Uploads: 4}, 0, 16},
		"a distant store":    {uploadResponse{Bytes: chunkBytes, Uploads: 4}, time.Second, 4},
		"a full network":     {uploadResponse{Bytes: 4 * chunkBytes, Uploads: 4}, 15 * time.Second, 1},
		"an idle partition":  {uploadResponse{Uploads: 4}, 0, 0},
		"an earlier release": {uploadResponse{More: true}, time.Millisecond, 0},
	} {
		if got := c.response.nextChunks(c.took); got != c.want {
			t.Errorf("%s: chunks = %d, want %d", name, got, c.want)
		}
	}
}
