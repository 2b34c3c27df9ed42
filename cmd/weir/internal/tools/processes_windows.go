package tools

import (
	"fmt"
	"os"
	"strings"
	"unsafe"

	"golang.org/x/sys/windows"
)

// processes lists the processes of this machine whose program is weir.exe.
func processes() ([]process, error) {
	snapshot, err := windows.CreateToolhelp32Snapshot(windows.TH32CS_SNAPPROCESS, 0)
	if err != nil {
		return nil, fmt.Errorf("cannot list the processes of this machine: %w", err)
	}
	defer windows.CloseHandle(snapshot)
	var all []process
	entry := windows.ProcessEntry32{Size: uint32(unsafe.Sizeof(windows.ProcessEntry32{}))}
	for err = windows.Process32First(snapshot, &entry); err == nil; err = windows.Process32Next(snapshot, &entry) {
		name := windows.UTF16ToString(entry.ExeFile[:])
		if !strings.EqualFold(name, "weir.exe") || int(entry.ProcessID) == os.Getpid() {
			continue
		}
		p, err := readProcess(entry.ProcessID)
		if err != nil {
			p = process{pid: int(entry.ProcessID), err: err}
		}
		all = append(all, p)
	}
	return all, nil
}

// readProcess reads the command line and the directory of a process from its memory. The command
// line begins with weir, however the user has written the name of the program.
func readProcess(pid uint32) (process, error) {
	handle, err := windows.OpenProcess(windows.PROCESS_QUERY_INFORMATION|windows.PROCESS_VM_READ, false, pid)
	if err != nil {
		return process{}, err
	}
	defer windows.CloseHandle(handle)
	var basic windows.PROCESS_BASIC_INFORMATION
	if err := windows.NtQueryInformationProcess(handle, windows.ProcessBasicInformation,
		unsafe.Pointer(&basic), uint32(unsafe.Sizeof(basic)), nil); err != nil {
		return process{}, err
	}
	var block windows.PEB
	if err := readMemory(handle, unsafe.Pointer(basic.PebBaseAddress), &block); err != nil {
		return process{}, err
	}
	var parameters windows.RTL_USER_PROCESS_PARAMETERS
	if err := readMemory(handle, unsafe.Pointer(block.ProcessParameters), &parameters); err != nil {
		return process{}, err
	}
	line, err := readString(handle, parameters.CommandLine)
	if err != nil {
		return process{}, err
	}
	dir, err := readString(handle, parameters.CurrentDirectory.DosPath)
	if err != nil {
		return process{}, err
	}
	args, err := windows.DecomposeCommandLine(line)
	if err == nil && len(args) > 0 {
		args[0] = "weir"
	}
	return process{pid: int(pid), args: args, dir: dir}, err
}

// readMemory copies a value from the memory of a process.
func readMemory[T any](handle windows.Handle, from unsafe.Pointer, to *T) error {
	return windows.ReadProcessMemory(handle, uintptr(from), (*byte)(unsafe.Pointer(to)), unsafe.Sizeof(*to), nil)
}

// readString returns a text from the memory of a process.
func readString(handle windows.Handle, text windows.NTUnicodeString) (string, error) {
	if text.Length == 0 {
		return "", nil
	}
	data := make([]uint16, text.Length/2) // Length counts bytes
	err := windows.ReadProcessMemory(handle, uintptr(unsafe.Pointer(text.Buffer)),
		(*byte)(unsafe.Pointer(&data[0])), uintptr(text.Length), nil)
	return windows.UTF16ToString(data), err
}
