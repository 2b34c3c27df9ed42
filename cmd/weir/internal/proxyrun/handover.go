package proxyrun

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"syscall"
	"time"
)

// usualDrainTime is how long the connections of a replaced proxy may go on if the configuration
// does not say it.
const usualDrainTime = 10 * time.Second

// changeLimit is how long a process that wants to replace the proxy waits for a switch or a reload.
const changeLimit = 10 * time.Second

// handOver handles the request of weir proxy --replace: it sends the listening sockets to the other
// process. When that process is ready, the main goroutine gets the connection to it, see giveWay.
// Until then, nothing changes for clients, and the clusters cannot be switched or reloaded.
func (p *Control) handOver(w http.ResponseWriter, _ *http.Request) {
	// A changed file and the command often come together, and then the reload is first.
	for end := time.Now().Add(changeLimit); !p.changing.TryLock(); time.Sleep(changeLimit / 1000) {
		if time.Now().After(end) || p.running.Err() != nil {
			http.Error(w, "a switch or a configuration reload is in progress: try again", http.StatusConflict)
			return
		}
	}
	to, err := p.sendSockets(w)
	if err == nil {
		select {
		case p.successors <- to:
			return // giveWay goes on, and holds p.changing
		case <-p.running.Done():
			err = errors.New("the proxy is stopping")
		}
	}
	if to != nil {
		to.Close()
	}
	p.goOn(err)
}

// goOn ends a failed handover.
func (p *Control) goOn(why error) {
	p.log.Error("another process could not replace this proxy, which continues to run", "error", why.Error())
	p.proxy.KeepSockets()
	p.changing.Unlock()
}

// sendSockets answers a request with all listening sockets, and waits until the other process is
// ready. The caller closes the connection.
func (p *Control) sendSockets(w http.ResponseWriter) (net.Conn, error) {
	all, brokers := p.proxy.HandOver()
	all = append(append(all, p.listener), p.pages.sockets()...)
	text, err := json.Marshal(inheritance{Sockets: len(all), Brokers: brokers})
	if err != nil {
		return nil, err
	}
	conn, buffered, err := http.NewResponseController(w).Hijack()
	if err != nil {
		return nil, err
	}
	// If the connection is closed already, this does nothing.
	context.AfterFunc(p.running, func() { _ = conn.SetDeadline(time.Unix(1, 0)) })
	to, ok := conn.(*net.UnixConn)
	if !ok {
		return conn, errors.New("the request came from another machine")
	}
	if err := to.SetDeadline(time.Now().Add(handOverLimit)); err != nil {
		return to, err
	}
	fmt.Fprintf(buffered, "HTTP/1.1 200 OK\r\nContent-Length: %d\r\n\r\n%s", len(text), text)
	if err := buffered.Flush(); err != nil {
		return to, err
	}
	if _, err := buffered.ReadByte(); err != nil { // the other process has read the answer
		return to, err
	}
	for _, l := range all {
		if err := sendSocket(to, l); err != nil {
			return to, err
		}
	}
	if _, err := buffered.ReadByte(); err != nil {
		return to, errors.New("the other process exited before it was ready")
	}
	return to, nil
}

// giveWay ends this proxy, after another process has taken over its sockets and is ready: open
// connections end between two requests. If the other process has ended meanwhile, giveWay returns
// false, and the proxy goes on.
func (r *runningProxy) giveWay(to net.Conn, signals <-chan os.Signal) bool {
	defer to.Close()
	err := r.ports.moveTo("") // only one process may write there
	if err == nil {
		_, err = to.Write([]byte{1})
	}
	if err != nil {
		if failed := r.ports.moveTo(r.now.State); failed != nil {
			err = errors.Join(err, failed)
		}
		r.control.goOn(err)
		return false
	}
	r.proxy.StopAccepting()
	for _, l := range r.pages.sockets() {
		l.Close()
	}
	r.control.closeSocket(false)
	r.log.Info("another process has replaced this proxy, which exits when its last connection closes")
	go func() { os.Exit(128 + int((<-signals).(syscall.Signal))) }()
	// The other process first tells the service manager that it belongs to the service.
	_, _ = io.Copy(io.Discard, to) // its end is all that counts
	r.proxy.Drain(0, cmp.Or(r.now.DrainTime, usualDrainTime))
	return true
}
