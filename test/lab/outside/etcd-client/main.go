// The client with etcd's own library and its recipe for locks; see ../workload.ts.
package main

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log"
	"math/rand"
	"os"
	"sync"
	"sync/atomic"
	"time"

	pb "go.etcd.io/etcd/api/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
	"go.uber.org/zap"
	"golang.org/x/sys/unix"
)

const (
	lockRegister   = "locked/etcd"
	eventsPerWatch = 25
)

type entry map[string]any

var (
	workload struct {
		Client                                 string
		Targets                                []string
		Registers, TtlSeconds                  int
		PauseMillis, HoldMillis, TimeoutMillis time.Duration
		ReadMillis                             time.Duration
	}
	client     *clientv3.Client
	printing   sync.Mutex
	threads    sync.WaitGroup
	writes     atomic.Int64
	isStopping atomic.Bool
)

func nowMicros() int64 {
	var now unix.Timespec
	must(unix.ClockGettime(unix.CLOCK_MONOTONIC, &now))
	return now.Nano() / 1000
}

func must(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func report(line entry) {
	line["client"] = workload.Client
	printing.Lock()
	defer printing.Unlock()
	must(json.NewEncoder(os.Stdout).Encode(line))
}

func limited() (context.Context, context.CancelFunc) {
	return context.WithTimeout(context.Background(), workload.TimeoutMillis*time.Millisecond)
}

// read returns the register's version.
func read(reader *clientv3.Client, register string) (int64, error) {
	ctx, cancel := limited()
	defer cancel()
	begun := nowMicros()
	reply, err := reader.Get(ctx, register)
	if err != nil {
		return 0, err
	}
	value, version := "", int64(0)
	if len(reply.Kvs) > 0 {
		value, version = string(reply.Kvs[0].Value), reply.Kvs[0].Version
	}
	report(entry{"op": "read", "register": register, "value": value, "version": version,
		"begun": begun, "ended": nowMicros()})
	return version, nil
}

// write completes and reports the line. If a condition does not hold, the outcome is `rejection`.
func write(register string, line entry, rejection string, conditions ...clientv3.Cmp) error {
	ctx, cancel := limited()
	defer cancel()
	value := fmt.Sprintf("%s-%d", workload.Client, writes.Add(1))
	line["op"], line["register"], line["value"], line["begun"] = "write", register, value, nowMicros()
	reply, err := client.Txn(ctx).If(conditions...).
		Then(clientv3.OpPut(register, value), clientv3.OpGet(register)).Commit()
	line["ended"] = nowMicros()
	switch {
	case err != nil:
		line["outcome"] = "unknown"
	case reply.Succeeded:
		line["outcome"], line["version"] = "ok", reply.Responses[1].GetResponseRange().Kvs[0].Version
	default:
		line["outcome"] = rejection
	}
	report(line)
	return err
}

func anyRegister() string {
	return fmt.Sprintf("registers/%d", rand.Intn(workload.Registers))
}

func update() error {
	register := anyRegister()
	version, err := read(client, register)
	if err != nil {
		return err
	}
	time.Sleep(workload.PauseMillis * time.Millisecond)
	if rand.Intn(2) == 0 {
		return write(register, entry{}, "")
	}
	isUnchanged := clientv3.Compare(clientv3.Version(register), "=", version)
	return write(register, entry{"after": version}, "conflict", isUnchanged)
}

// updateWithLock takes a new session each time. A key that an error has left behind must not be
// used again, because a delayed write with its fence could still arrive.
func updateWithLock() error {
	ctx, cancel := context.WithTimeout(context.Background(), 20*time.Second)
	defer cancel()
	session, err := concurrency.NewSession(client,
		concurrency.WithTTL(workload.TtlSeconds), concurrency.WithContext(ctx))
	if err != nil {
		return err
	}
	defer session.Close()
	mutex := concurrency.NewMutex(session, "locks/etcd")
	if err := mutex.Lock(ctx); err != nil {
		return err
	}
	lockedAt := nowMicros()
	report(entry{"op": "locked"})
	version, err := read(client, lockRegister)
	if err != nil {
		return err
	}
	time.Sleep(workload.HoldMillis * time.Millisecond)
	fence := mutex.IsOwner()
	token := (*pb.Compare)(&fence).GetCreateRevision()
	line := entry{"after": version, "token": token, "lockedAt": lockedAt}
	return write(lockRegister, line, "fenced", fence)
}

// watch begins anew from time to time, behind its last event, as Kubernetes does. After a fault it
// is the library that resumes it.
func watch() {
	for revision := int64(1); ; {
		revision = watchFrom(revision) + 1
	}
}

// watchFrom reports at least eventsPerWatch events. It returns the revision of the last one.
func watchFrom(revision int64) int64 {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	events := 0
	options := []clientv3.OpOption{clientv3.WithPrefix(), clientv3.WithRev(revision)}
	for reply := range client.Watch(ctx, "registers/", options...) {
		must(reply.Err())
		for _, event := range reply.Events {
			now := nowMicros()
			report(entry{"op": "event", "register": string(event.Kv.Key), "value": string(event.Kv.Value),
				"version": event.Kv.Version, "begun": now, "ended": now})
			revision = event.Kv.ModRevision
		}
		if events += len(reply.Events); events >= eventsPerWatch {
			return revision
		}
	}
	panic("the watch has ended")
}

func connect(targets ...string) *clientv3.Client {
	// Without keepalives, a connection that is cut would never be given up.
	connected, err := clientv3.New(clientv3.Config{Endpoints: targets, Logger: zap.NewNop(),
		DialKeepAliveTime: 10 * time.Second, DialKeepAliveTimeout: 3 * time.Second})
	must(err)
	return connected
}

// repeat starts a thread. Its calls may fail: the test notices a client that makes no progress.
func repeat(work func() error, pauseMillis time.Duration) {
	threads.Add(1)
	go func() {
		defer threads.Done()
		for ; !isStopping.Load(); time.Sleep(pauseMillis * time.Millisecond) {
			_ = work()
		}
	}()
}

func main() {
	must(json.Unmarshal([]byte(os.Args[1]), &workload))
	client = connect(workload.Targets...)
	go watch()
	for _, work := range []func() error{update, update, update, updateWithLock} {
		repeat(work, workload.PauseMillis)
	}
	for _, target := range workload.Targets {
		reader := connect(target)
		repeat(func() error {
			_, err := read(reader, anyRegister())
			return err
		}, workload.ReadMillis)
	}
	_, err := io.Copy(io.Discard, os.Stdin)
	must(err)
	isStopping.Store(true)
	threads.Wait()
	unread := []string{lockRegister}
	for at := 0; at < workload.Registers; at++ {
		unread = append(unread, fmt.Sprintf("registers/%d", at))
	}
	for ; len(unread) > 0; time.Sleep(workload.PauseMillis * time.Millisecond) {
		if _, err := read(client, unread[0]); err == nil {
			unread = unread[1:]
		}
	}
	report(entry{"op": "stopped"})
	select {}
}
