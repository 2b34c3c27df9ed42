//go:build !linux

package wal

import "os"

func allocateBlocks(*os.File, int64, int64) {}

func freeBlocks(*os.File) {}
