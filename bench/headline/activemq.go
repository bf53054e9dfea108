//go:build linux

package main

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"
)

const activeMQConfig = `<beans xmlns="http://www.springframework.org/schema/beans" xmlns:xsi="http://www.w3.org/2001/XMLSchema-instance">
  <broker xmlns="http://activemq.apache.org/schema/core" useJmx="false" advisorySupport="false" dataDirectory="data">
    <persistenceAdapter><kahaDB directory="data/kahadb" journalDiskSyncStrategy="%s"/></persistenceAdapter>
    <transportConnectors><transportConnector uri="stomp://%s?transport.tcpNoDelay=true"/></transportConnectors>
  </broker>
</beans>`

// activeMQ configures a server for each fsync setting.
func (r *runner) activeMQ(fsync ...bool) *system {
	// The unpacked package's links name the system's jars that it needs.
	jars := []string{"/usr/share/java/slf4j-simple.jar"} // takes precedence over the log4j binding
	for _, dir := range []string{"lib", "lib/optional"} {
		for _, link := range must(filepath.Glob(installed("activemq", "usr/share/activemq", dir, "*.jar"))) {
			if target, err := os.Readlink(link); err == nil {
				jars = append(jars, "/usr/share/java/"+filepath.Base(target))
			}
		}
	}
	s := &system{name: activeMQ, jvm: true, open: openActiveMQ}
	for _, always := range fsync {
		p, strategy := r.newProcess(), "never"
		if always {
			strategy = "always"
		}
		p.files = map[string]string{"activemq.xml": fmt.Sprintf(activeMQConfig, strategy, p.addr)}
		p.args = java(strings.Join(jars, ":"), "org.apache.activemq.console.command.ShellCommand", "start", "xbean:activemq.xml?validate=false")
		s.brokers = append(s.brokers, p)
	}
	return s
}

// stompQueue is a STOMP 1.2 client for bodies without a NUL byte.
type stompQueue struct {
	conn        net.Conn
	destination string
	// A sender takes reading before it releases writing, because receipts arrive in order.
	writing, reading sync.Mutex
	out              *bufio.Writer
	in               *bufio.Reader
	unread           int // guarded by writing
}

func openActiveMQ(_ context.Context, s *system, o queueOptions) (queue, error) {
	conn, err := net.Dial("tcp", s.addrFor(o))
	if err != nil {
		return nil, err
	}
	q := &stompQueue{conn: conn, destination: "/queue/" + newName(), in: bufio.NewReaderSize(conn, 64<<10), out: bufio.NewWriterSize(conn, 64<<10)}
	if _, err := fmt.Fprint(conn, "CONNECT\naccept-version:1.2\nhost:localhost\n\n\x00"); err != nil {
		return nil, err
	}
	return q, q.expect("CONNECTED")
}

func (q *stompQueue) expect(command string) error {
	frame, err := q.in.ReadSlice(0)
	if err == nil && !bytes.HasPrefix(bytes.TrimLeft(frame, "\n"), []byte(command)) {
		return fmt.Errorf("expected a %s frame, got %.300q", command, frame)
	}
	return err
}

// send makes a batch one transaction, which needs one fsync.
func (q *stompQueue) send(_ context.Context, n int) error {
	const message = "SEND\ndestination:%s\npersistent:true\ncontent-length:%d\n%s\n\n%s\x00"
	q.writing.Lock()
	if n == 1 {
		fmt.Fprintf(q.out, message, q.destination, recordSize, "receipt:r", event(0))
	} else {
		fmt.Fprint(q.out, "BEGIN\ntransaction:t\n\n\x00")
		for i := range n {
			fmt.Fprintf(q.out, message, q.destination, recordSize, "transaction:t", event(i))
		}
		fmt.Fprint(q.out, "COMMIT\ntransaction:t\nreceipt:r\n\n\x00")
	}
	q.unread += n
	err := q.out.Flush()
	q.reading.Lock()
	defer q.reading.Unlock()
	q.writing.Unlock()
	if err != nil {
		return err
	}
	return q.expect("RECEIPT")
}

func (q *stompQueue) receive(_ context.Context, n int) error {
	q.unread -= n
	_, err := fmt.Fprintf(q.conn, "SUBSCRIBE\nid:s\ndestination:%s\nack:auto\nactivemq.prefetchSize:%d\n\n\x00", q.destination, prefetch)
	for ; n > 0 && err == nil; n-- {
		err = q.expect("MESSAGE")
	}
	return err
}

// close drains the queue, since STOMP cannot delete it.
func (q *stompQueue) close(ctx context.Context) error {
	defer q.conn.Close()
	if q.unread == 0 {
		return nil
	}
	return q.receive(ctx, q.unread)
}
