package memnet

import "time"

// On a link with limited bandwidth, a connection's turn lasts 1/turnsPerSecond, or minTurnBytes if
// that takes longer.
const (
	turnsPerSecond = 200
	minTurnBytes   = 1500
)

// link moves packets in one direction. They arrive in the order in which they were sent.
type link struct {
	Link
	senders   queue[*conn] // the ends that wait for their turn
	inFlight  queue[packet]
	busyUntil time.Time // when the last packet will have been transmitted
	alarm     alarm
}

// packet is a datagram, or a part of a stream. A stream's bytes stay in the sender's buffer.
type packet struct {
	arrival  time.Time
	size     int
	datagram *datagram
	to       *conn
	signal   signal
}

// transmit puts a packet in flight. The caller must call advance.
func (l *link) transmit(now time.Time, p packet) {
	if l.busyUntil.Before(now) {
		l.busyUntil = now
	}
	if l.Bandwidth > 0 {
		l.busyUntil = l.busyUntil.Add(time.Duration(p.size) * time.Second / time.Duration(l.Bandwidth))
	}
	p.arrival = l.busyUntil.Add(l.Delay)
	l.inFlight.push(p)
}

// advance transmits and delivers what is due, and sets the alarm for the rest. A delivery may call
// it again.
func (l *link) advance() {
	now, turn := time.Now(), bufferSize
	if l.Bandwidth > 0 {
		turn = max(l.Bandwidth/turnsPerSecond, minTurnBytes)
	}
	for l.senders.len() > 0 && !l.busyUntil.After(now) {
		c := l.senders.pop()
		c.queued = false
		if c.canSend() {
			l.transmit(now, c.nextPacket(turn))
			l.enqueue(c)
		}
	}
	for l.inFlight.len() > 0 && !l.inFlight.first().arrival.After(now) {
		if p := l.inFlight.pop(); p.datagram != nil {
			p.datagram.deliver()
		} else {
			p.to.receive(p)
		}
	}
	if l.senders.len() > 0 {
		l.alarm.ringBy(l.busyUntil)
	}
	if l.inFlight.len() > 0 {
		l.alarm.ringBy(l.inFlight.first().arrival)
	}
}

// enqueue gives an end a turn if it needs one.
func (l *link) enqueue(c *conn) {
	if !c.queued && c.canSend() {
		c.queued = true
		l.senders.push(c)
	}
}
