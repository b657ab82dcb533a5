// Package barnabastest starts a real Barnabas node for tests.
//
// It runs the barnabas command from node_modules/.bin of the current directory or one of its parents, or from PATH.
package barnabastest

import (
	"bufio"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"barnabas.example/client/barnabas"
)

const (
	startTimeout = 2 * time.Minute
	stopTimeout  = 15 * time.Second
)

// Node is a node with all roles, on free loopback ports and with a temporary data directory.
type Node struct {
	// Address is the host:port of its gateway. It changes with each Reset.
	Address string

	config    []string
	directory string
	data      string
	process   *exec.Cmd
	stdin     io.WriteCloser
	stdout    *bufio.Scanner
	isLegacy  bool // The command has no test-server.
}

// Start starts a node that ends with the test. Each config entry has the form "key=value".
func Start(t testing.TB, config ...string) *Node {
	t.Helper()
	node, err := New(config...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(node.Close)
	return node
}

// New starts a node for use in TestMain. It ends with Close, or with the process.
func New(config ...string) (*Node, error) {
	directory, err := os.MkdirTemp("", "barnabas-")
	if err != nil {
		return nil, err
	}
	node := &Node{Address: "127.0.0.1:0", config: config, directory: directory, data: filepath.Join(directory, "data")}
	if err := node.Restart(); err != nil {
		node.Close()
		return nil, err
	}
	return node, nil
}

// Client returns a client of the node that is closed with the test.
func (n *Node) Client(t testing.TB, options ...barnabas.Option) *barnabas.Client {
	t.Helper()
	client, err := barnabas.Connect(n.Address, options...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := client.Close(); err != nil {
			t.Error(err)
		}
	})
	return client
}

// Restart stops the node if it is running, and starts it with the same address and data.
func (n *Node) Restart() error {
	n.Stop()
	command, err := findCommand()
	if err != nil {
		return err
	}
	log, err := os.OpenFile(filepath.Join(n.directory, "log"), os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600)
	if err != nil {
		return err
	}
	defer log.Close()
	process := exec.Command(command, n.arguments()...)
	process.Env = slices.DeleteFunc(os.Environ(), func(entry string) bool { return strings.HasPrefix(entry, "BARNABAS_") })
	process.Stderr = log
	stdin, err := process.StdinPipe()
	if err != nil {
		return err
	}
	stdout, err := process.StdoutPipe()
	if err != nil {
		return err
	}
	if err := process.Start(); err != nil {
		return err
	}
	n.process, n.stdin, n.stdout = process, stdin, bufio.NewScanner(stdout)
	err = n.readReport("start")
	if err != nil && !n.isLegacy && strings.Contains(n.Log(), "unknown command 'test-server'") {
		n.isLegacy = true
		return errors.Join(log.Truncate(0), n.Restart())
	}
	return err
}

// Reset replaces the node with an empty one at a new Address, which clients of earlier tests do not know. It starts the
// node if it is stopped. Tests that reset the same node must not run in parallel.
func (n *Node) Reset(t testing.TB) {
	t.Helper()
	if n.isLegacy {
		t.Fatal("barnabastest: the barnabas command is too old to reset a node; upgrade it")
	}
	if n.process == nil {
		if err := n.Restart(); err != nil {
			t.Fatal(err)
		}
	}
	// A write fails only if the process has ended, which readReport reports with its log.
	_, _ = io.WriteString(n.stdin, "reset\n")
	if err := n.readReport("reset"); err != nil {
		t.Fatal(err)
	}
}

func (n *Node) readReport(action string) error {
	process := n.process.Process
	defer time.AfterFunc(startTimeout, func() { _ = process.Kill() }).Stop()
	for n.stdout.Scan() {
		var report struct{ Bootstrap, DataDir, Error string }
		if json.Unmarshal(n.stdout.Bytes(), &report) != nil {
			continue
		}
		if report.Error != "" {
			return fmt.Errorf("barnabastest: the node did not %s: %s", action, report.Error)
		}
		if report.Bootstrap != "" {
			n.Address, n.data = report.Bootstrap, cmp.Or(report.DataDir, n.data)
			return nil
		}
	}
	n.Stop()
	return fmt.Errorf("barnabastest: the node did not %s:\n%s", action, n.Log())
}

func (n *Node) arguments() []string {
	_, port, _ := net.SplitHostPort(n.Address)
	arguments := []string{"test-server", "--data-dir", n.data, "--port", port}
	if n.isLegacy {
		arguments = []string{"start", "--json", "--stop-with-stdin", "--log-level", "warn", "--http-port", "0", "--data-dir", n.data}
		for key, flag := range map[string][]string{
			"gateway.listeners=": {"--port", port}, "listeners=": {"--broker-port", "0"}, "controller.listeners=": {"--controller-port", "0"},
		} {
			if !slices.ContainsFunc(n.config, func(entry string) bool { return strings.HasPrefix(entry, key) }) {
				arguments = append(arguments, flag...)
			}
		}
	}
	for _, entry := range n.config {
		arguments = append(arguments, "--set", entry)
	}
	return arguments
}

// Log returns the node's warnings and errors so far.
func (n *Node) Log() string {
	data, _ := os.ReadFile(filepath.Join(n.directory, "log"))
	return string(data)
}

// Stop stops the node gracefully and keeps its data.
func (n *Node) Stop() {
	if process := n.process; process != nil {
		n.process = nil
		defer time.AfterFunc(stopTimeout, func() { _ = process.Process.Kill() }).Stop()
		_ = n.stdin.Close()
		_ = process.Wait()
	}
}

// Close stops the node and deletes its data.
func (n *Node) Close() {
	n.Stop()
	_ = os.RemoveAll(n.directory)
}

func findCommand() (string, error) {
	directory, _ := os.Getwd()
	for previous := ""; directory != previous; previous, directory = directory, filepath.Dir(directory) {
		if found, err := exec.LookPath(filepath.Join(directory, "node_modules", ".bin", "barnabas")); err == nil {
			return found, nil
		}
	}
	if found, err := exec.LookPath("barnabas"); err == nil {
		return found, nil
	}
	return "", errors.New("barnabastest: cannot find the barnabas command; add a clone's bin/ to PATH, or install it with npm")
}
