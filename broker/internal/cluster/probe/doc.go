// Package probe finds out which other nodes this node cannot reach. Ordinary traffic counts as
// proof, so a healthy cluster sends no probes. Start with Prober.
package probe
