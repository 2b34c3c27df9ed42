package main

import (
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"
)

// links gives each node a network namespace. This process reaches node N at 10.0.N.2 without a delay.
// The nodes reach each other at 10.1.0.N through TUN devices, between which it delays each packet. Unlike
// netem, these exist in every kernel; unlike a TCP relay, they keep TCP's windows end to end.
type links struct {
	delay   atomic.Int64 // one way, in nanoseconds
	devices [clusterSize]*os.File
}

// linkMTU is a jumbo frame, because each packet costs two system calls on the CPUs that the brokers share.
const linkMTU = 9000

type packet struct {
	due   time.Time
	size  int
	bytes [linkMTU]byte
}

func namespaceOf(id int) string { return fmt.Sprint("node", id) }

// newLinks needs a private network and mount namespace, whose end removes everything.
func newLinks() (*links, error) {
	l := new(links)
	if err := runCommand("sh", "-ec", "mount -t tmpfs none /run; ip link set lo up"); err != nil {
		return nil, err
	}
	for i := range l.devices {
		fd, err := unix.Open("/dev/net/tun", unix.O_RDWR|unix.O_CLOEXEC|unix.O_NONBLOCK, 0)
		request, nameErr := unix.NewIfreq("far")
		if err := errors.Join(err, nameErr); err != nil {
			return nil, fmt.Errorf("cannot open /dev/net/tun: %w", err)
		}
		request.SetUint16(unix.IFF_TUN | unix.IFF_NO_PI)
		if err := unix.IoctlIfreq(fd, unix.TUNSETIFF, request); err != nil {
			return nil, fmt.Errorf("cannot create a TUN device: %w", err)
		}
		l.devices[i] = os.NewFile(uintptr(fd), "far")
		if err := runCommand("sh", "-ec", fmt.Sprintf(`ip netns add %[1]s
			ip link set far netns %[1]s
			ip link add name %[1]s type veth peer name near netns %[1]s
			ip address add 10.0.%[2]d.1/24 dev %[1]s
			ip link set %[1]s up
			ip -n %[1]s address add 10.0.%[2]d.2/24 dev near
			ip -n %[1]s address add 10.1.0.%[2]d/24 dev far
			ip -n %[1]s link set far mtu %[3]d txqueuelen 10000
			for device in lo near far; do ip -n %[1]s link set $device up; done`, namespaceOf(i+1), i+1, linkMTU)); err != nil {
			return nil, err
		}
	}
	for _, device := range l.devices {
		go l.carry(device)
	}
	return l, nil
}

// carry delivers the packets that one node sends.
func (l *links) carry(from *os.File) {
	free := sync.Pool{New: func() any { return new(packet) }}
	inFlight := make(chan *packet, 32768)
	defer close(inFlight)
	go func() {
		for p := range inFlight {
			time.Sleep(time.Until(p.due)) // the link's delay
			// Byte 19 of an IPv4 header ends the destination address.
			if to := int(p.bytes[19]); p.bytes[0]>>4 == 4 && to >= 1 && to <= clusterSize {
				_, _ = l.devices[to-1].Write(p.bytes[:p.size]) // an error is a lost packet
			}
			free.Put(p)
		}
	}()
	for {
		p := free.Get().(*packet)
		var err error
		if p.size, err = from.Read(p.bytes[:]); err != nil {
			return
		}
		p.due = time.Now().Add(time.Duration(l.delay.Load()))
		inFlight <- p
	}
}

// inNamespace calls open, whose sockets then belong to a node's namespace.
func inNamespace[T any](id int, open func() (T, error)) (socket T, err error) {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	home, homeErr := os.Open("/proc/thread-self/ns/net")
	node, nodeErr := os.Open("/run/netns/" + namespaceOf(id))
	if err := errors.Join(homeErr, nodeErr); err != nil {
		return socket, err
	}
	if err = unix.Setns(int(node.Fd()), unix.CLONE_NEWNET); err == nil {
		socket, err = open()
	}
	return socket, errors.Join(err, unix.Setns(int(home.Fd()), unix.CLONE_NEWNET), home.Close(), node.Close())
}

// measure returns the round trip and the throughput of one plain TCP connection. With a buffer of 0,
// the kernel sizes the socket buffers.
func (*links) measure(buffer int) (result, error) {
	listener, err := inNamespace(2, func() (net.Listener, error) { return net.Listen("tcp", "10.1.0.2:0") })
	if err != nil {
		return nil, err
	}
	defer listener.Close()
	sender, err := inNamespace(1, func() (net.Conn, error) { return net.Dial("tcp", listener.Addr().String()) })
	if err != nil {
		return nil, err
	}
	defer sender.Close()
	receiver, err := listener.Accept()
	if err != nil {
		return nil, err
	}
	defer receiver.Close()
	block := make([]byte, 1<<20)
	pass := func(from, to net.Conn) error {
		_, sendErr := from.Write(block[:1])
		_, err := to.Read(block)
		return errors.Join(sendErr, err)
	}
	roundTrip, err := medianMs(0, func() error { return errors.Join(pass(sender, receiver), pass(receiver, sender)) })
	if err == nil && buffer > 0 {
		err = sender.(*net.TCPConn).SetWriteBuffer(buffer)
	}
	if err != nil {
		return nil, err
	}
	go func() { _, _ = io.Copy(io.Discard, receiver) }() // until the sender is closed
	rate, err := mibPerSecond(2*time.Second, func() (int, error) { return sender.Write(block) })
	return result{"round trip ms": roundTrip, "MiB/s": rate}, err
}

// runCommand runs a command, and returns an error with its output if it fails.
func runCommand(args ...string) error {
	cmd := exec.Command(args[0], args[1:]...)
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("%s: %w\n%s", cmd, err, out)
	}
	return nil
}
