// Package slowlock has a mutex whose holder may wait for a timer or the network.
//
// In a testing/synctest bubble, a goroutine that waits for a sync.Mutex or a sync.Once is not durably
// blocked. The clock then stands still, and a holder that waits for it never continues. Use
// sync.Mutex for everything else: it is faster.
package slowlock
