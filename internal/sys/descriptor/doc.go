// Package descriptor lets storage wait while the process or the system is out of file descriptors.
//
// A change of several files cannot be abandoned halfway, and a file that cannot be opened is neither
// missing nor damaged. So callers see a shortage as a slow disk, not as an error.
package descriptor
