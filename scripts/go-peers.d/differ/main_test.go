// Package differ fuzzes Capstan's decoders against the libraries of the Go node. scripts/fuzz-go runs it.
//
// Go's fuzzing engine makes the inputs, guided by the coverage of those libraries. Its worker asks a Capstan process
// (node/services/network/examples/answers.rs) about each, and counts the differences by kind instead of stopping at the first.
package differ

import (
	"bufio"
	"flag"
	"fmt"
	"io"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"
)

var (
	program = flag.String("capstan", "", "the built example `answers` of node/services/network")
	seconds = flag.Int("seconds", 5, "how long to fuzz")
)

// The engine drops what its worker prints, so the worker writes to a file in this folder.
const reportsVariable = "CAPSTAN_DIFFER_REPORTS"

func TestMain(m *testing.M) {
	flag.Parse()
	switch {
	case flag.Lookup("test.fuzzworker").Value.String() == "true":
		code := m.Run()
		writeReport()
		stopCapstan()
		os.Exit(code)
	case flag.Lookup("test.fuzz").Value.String() != "":
		os.Exit(coordinate(m))
	default:
		os.Exit(m.Run())
	}
}

// Runs the engine, and prints its worker's report.
func coordinate(m *testing.M) int {
	folder := must(os.MkdirTemp("", "differ"))
	defer os.RemoveAll(folder)
	check(os.Setenv(reportsVariable, folder))
	reports := func() []string { return must(filepath.Glob(filepath.Join(folder, "*.txt"))) }
	// The time runs from the first input. The engine's own -fuzztime now and then reports its deadline as a failure.
	go func() {
		for len(reports()) == 0 {
			time.Sleep(20 * time.Millisecond)
		}
		time.Sleep(time.Duration(*seconds) * time.Second)
		check(syscall.Kill(os.Getpid(), syscall.SIGINT))
	}()
	code, report := m.Run(), ""
	for _, file := range reports() {
		report += string(must(os.ReadFile(file)))
	}
	var used time.Duration
	for _, who := range []int{syscall.RUSAGE_SELF, syscall.RUSAGE_CHILDREN} {
		var usage syscall.Rusage
		check(syscall.Getrusage(who, &usage))
		used += time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
	}
	fmt.Printf("%s%10.0f s of processor time\n", report, used.Seconds())
	if report == "" || strings.Contains(report, defectMark) {
		return 1
	}
	return code
}

// Has `compare` run on every input. Longer ones than this only repeat themselves.
func fuzz(f *testing.F, compare func(input []byte)) {
	const longest = 4096
	if *program == "" || os.Getenv(reportsVariable) == "" {
		f.Fatal("this needs a Capstan to compare with: run scripts/fuzz-go")
	}
	for _, seed := range tapes() {
		f.Add(seed)
	}
	f.Fuzz(func(_ *testing.T, input []byte) {
		count("inputs")
		compare(input[:min(len(input), longest)])
		if time.Since(reported) > time.Second {
			writeReport()
		}
	})
}

var capstan struct {
	process   *exec.Cmd
	questions io.WriteCloser
	answers   *bufio.Reader
	// The last question, which shows a difference again.
	asked string
}

// Gives the items of Capstan's answer. If it has panicked, so does this, and the engine saves the input.
func ask(form string, values ...any) []string {
	if capstan.process == nil {
		capstan.process = exec.Command(*program)
		capstan.questions = must(capstan.process.StdinPipe())
		capstan.answers = bufio.NewReader(must(capstan.process.StdoutPipe()))
		check(capstan.process.Start())
	}
	capstan.asked = fmt.Sprintf(form, values...)
	must(io.WriteString(capstan.questions, capstan.asked+"\n"))
	line, err := capstan.answers.ReadString('\n')
	if err != nil {
		panic("Capstan ended at: " + capstan.asked)
	}
	return strings.FieldsFunc(line, func(r rune) bool { return r == ';' || r == '\n' })
}

func stopCapstan() {
	if capstan.process != nil {
		check(capstan.questions.Close())
		_ = capstan.process.Wait() // It is waited for so that its processor time counts.
	}
}

const defectMark = "DEFECT: "

var (
	counts   = map[string]int{}
	examples = map[string]string{}
	reported time.Time
)

func count(kind string) { counts[kind]++ }

// Counts a difference that is known and written down, and keeps the shortest question that shows it.
func differs(kind string) {
	count(kind)
	if known, ok := examples[kind]; !ok || len(capstan.asked) < len(known) {
		examples[kind] = capstan.asked
	}
}

// Counts a difference that fails the run.
func defect(kind string) {
	differs(defectMark + kind)
	if counts[defectMark+kind] == 1 {
		writeReport()
	}
}

func writeReport() {
	reported = time.Now()
	var text strings.Builder
	for _, kind := range slices.Sorted(maps.Keys(counts)) {
		fmt.Fprintf(&text, "%10d %s\n", counts[kind], kind)
		if example, ok := examples[kind]; ok {
			fmt.Fprintf(&text, "%10s   echo %s | %s\n", "", example, *program)
		}
	}
	file := filepath.Join(os.Getenv(reportsVariable), fmt.Sprint(os.Getpid()))
	check(os.WriteFile(file, []byte(text.String()), 0o600))
	check(os.Rename(file, file+".txt"))
}

func check(err error) {
	if err != nil {
		panic(err)
	}
}

func must[T any](value T, err error) T { check(err); return value }
