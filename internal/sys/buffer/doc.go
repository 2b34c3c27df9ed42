// Package buffer recycles byte slices. They hold requests that arrive, for example, or records on
// their way to a file. It does not limit the buffers in use: callers do that where it matters.
// Start reading at Get.
package buffer
