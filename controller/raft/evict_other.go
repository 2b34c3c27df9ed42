//go:build !linux

package raft

func evictPages(string) {}
