//go:build linux

package main

import (
	"net"
	"time"
)

// relay forwards connections on loopback, and delays each direction. Its goroutines end
// when it is closed and the brokers have exited.
type relay struct {
	from, to string
	delay    time.Duration
	listener net.Listener
}

func (r *relay) start() (err error) {
	if r.listener, err = net.Listen("tcp", r.from); err != nil {
		return err
	}
	go func() {
		for {
			near, err := r.listener.Accept()
			if err != nil {
				return
			}
			far, err := net.Dial("tcp", r.to)
			if err != nil { // the broker is not up; its peer retries
				near.Close()
				continue
			}
			go r.forward(near, far)
			go r.forward(far, near)
		}
	}()
	return nil
}

func (r *relay) stop() {
	if r.listener != nil {
		r.listener.Close()
	}
}

// forward holds up to 16 MiB in transit, like a large TCP window.
func (r *relay) forward(from, to net.Conn) {
	const chunks, chunkSize = 256, 64 << 10
	type chunk struct {
		data []byte
		due  time.Time
	}
	transit, free := make(chan chunk, chunks), make(chan []byte, chunks+2)
	defer close(transit)
	go func() {
		defer to.Close()
		for c := range transit {
			time.Sleep(time.Until(c.due))
			if _, err := to.Write(c.data); err != nil {
				from.Close()
			}
			free <- c.data[:chunkSize]
		}
	}()
	for {
		var buffer []byte
		select {
		case buffer = <-free:
		default:
			buffer = make([]byte, chunkSize)
		}
		n, err := from.Read(buffer)
		if err != nil {
			return
		}
		transit <- chunk{buffer[:n], time.Now().Add(r.delay)}
	}
}
