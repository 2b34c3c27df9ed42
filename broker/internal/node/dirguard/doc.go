// Package dirguard keeps a node from using another directory that has taken the path of a data directory, such as a
// volume that is mounted late. The node has neither locked that directory nor read its state.
//
// Invariants:
//
//  1. Each data directory is held open. Before a path below it is opened or changed, a fresh stat of the directory's
//     path is compared with a fresh stat of the handle. Remembered inode numbers would not do: they change with a
//     copy-up of overlayfs, and on FUSE and network file systems.
//  2. A directory that was found replaced stays rejected, even if the original returns.
//  3. Open files are not checked, because they stay in the original directory. So an append costs nothing.
//  4. A path that is missing or unreadable, or is no directory, is a failed disk and no replacement. Operations fail
//     as they would without the guard, but cannot create the directory again.
//  5. A failed log directory is released, and nothing below its path is used again.
//
// The check and the operation are separate system calls, so a mount between them lets that one operation through.
// An open is checked again, so it can leave an empty file, but no content.
package dirguard
