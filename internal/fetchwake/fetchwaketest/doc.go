// Package fetchwaketest reproduces the lost wake-up that package fetchwake works around. The race
// is too rare to provoke, so it replays its steps on the private state of a franz-go client.
package fetchwaketest
