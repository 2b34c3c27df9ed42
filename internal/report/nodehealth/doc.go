// Package nodehealth describes what is wrong with a node whose process is alive: a disk that is
// hung or full, and damaged replicas. A node with such a problem steps back.
package nodehealth
