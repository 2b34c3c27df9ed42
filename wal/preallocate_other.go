//go:build !linux

package wal

import "os"

func isOnExt4(*os.File) bool { return false }

func allocateBlocks(*os.File, int64, int64) {}

func freeBlocks(*os.File) {}
