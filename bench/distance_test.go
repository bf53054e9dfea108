//go:build bench

package bench

import (
	"fmt"
	"io"
	"net"
	"os"
	"runtime"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sys/unix"
)

// TestReplicationOverDistance compares how fast a new follower copies a topic with a plain TCP copy of as
// many bytes, between two brokers whose packets are delayed. A relay of the stream would acknowledge the
// packets itself, and so hide a socket buffer that is too small for the link.
func TestReplicationOverDistance(t *testing.T) {
	const roundTrip, recordSize = 20 * time.Millisecond, 100 << 10
	size := setting("BARNABAS_BENCH_MB", 1000) << 20
	for _, name := range []string{"barnabas-quorum", "kafka-4.4"} {
		t.Run(name, func(t *testing.T) {
			d := deploy(t, systemNamed(name), true)
			d.delayPackets(1, 2, roundTrip/2)
			plain := d.timeCopy(1, 2, size)
			for _, partitions := range []int{1, 12} {
				topic := fmt.Sprint("far-", partitions)
				createPlaced(d.Cluster, topic, partitions, func(int32) []int32 { return []int32{1} })
				produce(t, d.Node(1).Addr, topic, size/recordSize, recordSize,
					kgo.RecordPartitioner(kgo.RoundRobinPartitioner()), kgo.MaxBufferedRecords(1000))
				took := d.timeNewFollower(topic, partitions)
				fmt.Printf("%-16s %2d partitions over %v: %6.1f MB/s, plain TCP %6.1f MB/s   ratio %.2f   goal 0.8\n", name, partitions,
					roundTrip, float64(size>>20)/took.Seconds(), float64(size>>20)/plain.Seconds(), plain.Seconds()/took.Seconds())
			}
		})
	}
}

// timeNewFollower returns how long broker 2 takes from its assignment to the ISR.
func (d *deployment) timeNewFollower(topic string, partitions int) time.Duration {
	var assignments kadm.AlterPartitionAssignmentsReq
	for partition := range int32(partitions) {
		assignments.Assign(topic, partition, []int32{1, 2})
	}
	began := time.Now()
	responses, err := d.SharedAdmin().AlterPartitionAssignments(d.T().Context(), assignments)
	d.must(err)
	d.must(responses.Error())
	for ; time.Since(began) < scaleTimeout; pause(20 * time.Millisecond) {
		moving, err := d.SharedAdmin().ListPartitionReassignments(d.T().Context(), assignedIn(assignments))
		d.must(err)
		if len(moving.Sorted()) == 0 {
			return time.Since(began)
		}
	}
	d.T().Fatal("the follower has not caught up")
	return 0
}

func assignedIn(assignments kadm.AlterPartitionAssignmentsReq) (set kadm.TopicsSet) {
	for topic, partitions := range assignments {
		for partition := range partitions {
			set.Add(topic, partition)
		}
	}
	return set
}

func (d *deployment) must(err error) {
	d.T().Helper()
	if err != nil {
		d.T().Fatal(err)
	}
}

func (d *deployment) host(id int32) string {
	host, _, err := net.SplitHostPort(d.Node(int(id)).Addr)
	d.must(err)
	return host
}

// timeCopy returns how long one TCP connection takes to carry so many bytes between two namespaces.
func (d *deployment) timeCopy(from, to int32, size int) time.Duration {
	var listener net.Listener
	d.inNamespace(from, func() (err error) {
		listener, err = net.Listen("tcp", d.host(from)+":0")
		return err
	})
	defer listener.Close()
	var receiver net.Conn
	d.inNamespace(to, func() (err error) {
		receiver, err = net.Dial("tcp", listener.Addr().String())
		return err
	})
	sender, err := listener.Accept()
	d.must(err)
	var sending sync.WaitGroup
	defer sending.Wait()
	defer receiver.Close()
	began := time.Now()
	sending.Go(func() {
		defer sender.Close()
		for chunk := make([]byte, 1<<20); ; {
			if _, err := sender.Write(chunk); err != nil { // the receiver has enough
				return
			}
		}
	})
	_, err = io.CopyN(io.Discard, receiver, int64(size))
	d.must(err)
	return time.Since(began)
}

// inNamespace calls open on a thread in a broker's network namespace, where its sockets then stay.
func (d *deployment) inNamespace(id int32, open func() error) {
	namespace, err := os.Open("/run/netns/" + d.link(id))
	d.must(err)
	defer namespace.Close()
	result := make(chan error)
	go func() {
		runtime.LockOSThread() // and never unlocked, so that the thread ends with the goroutine
		if err := unix.Setns(int(namespace.Fd()), unix.CLONE_NEWNET); err != nil {
			result <- err
			return
		}
		result <- open()
	}()
	d.must(<-result)
}

// tunnelMTU is that of jumbo frames, which spares the process that carries each packet.
const tunnelMTU = 9000

// delayPackets routes the packets between two brokers through this process, which holds each for a
// while. That needs no netem, which many kernels lack. The test's cleanup ends its goroutines.
func (d *deployment) delayPackets(a, b int32, delay time.Duration) {
	ends := []*os.File{d.tunnel(a, b), d.tunnel(b, a)}
	var carriers sync.WaitGroup
	for i, from := range ends {
		transit := make(chan packet, 1<<14)
		carriers.Go(func() { receivePackets(from, delay, transit) })
		carriers.Go(func() {
			for p := range transit {
				pause(time.Until(p.due))
				_, _ = ends[1-i].Write(p.data) // TCP copes with a loss
			}
		})
	}
	d.T().Cleanup(func() {
		for _, end := range ends {
			end.Close()
		}
		carriers.Wait()
	})
}

type packet struct {
	data []byte
	due  time.Time
}

func receivePackets(from *os.File, delay time.Duration, transit chan<- packet) {
	defer close(transit)
	for buffer := make([]byte, tunnelMTU); ; {
		n, err := from.Read(buffer)
		if err != nil {
			return
		}
		transit <- packet{append([]byte(nil), buffer[:n]...), time.Now().Add(delay)}
	}
}

// tunnel returns the device that gets the packets of a broker for a peer, and takes those of the peer.
func (d *deployment) tunnel(id, peer int32) *os.File {
	const device = "far"
	fd := -1
	d.inNamespace(id, func() error {
		request, err := unix.NewIfreq(device)
		if err != nil {
			return err
		}
		request.SetUint16(unix.IFF_TUN | unix.IFF_NO_PI)
		fd, err = unix.Open("/dev/net/tun", unix.O_RDWR|unix.O_NONBLOCK|unix.O_CLOEXEC, 0)
		if err != nil {
			return err
		}
		return unix.IoctlIfreq(fd, unix.TUNSETIFF, request)
	})
	d.ip("-n", d.link(id), "link", "set", device, "mtu", fmt.Sprint(tunnelMTU), "txqueuelen", "10000", "up")
	d.ip("-n", d.link(id), "route", "add", d.host(peer), "dev", device, "src", d.host(id))
	return os.NewFile(uintptr(fd), device)
}
