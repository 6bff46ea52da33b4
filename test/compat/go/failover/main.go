// One round of failover.ts: writes through etcd's client with its defaults, kills the leader, and
// prints as JSON what each client has seen.
//
// Usage: failover LEADER-PID LEADER-ADDRESS OTHER-ADDRESS …
package main

import (
	"context"
	"encoding/json"
	"log"
	"math"
	"os"
	"strconv"
	"sync"
	"syscall"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
)

const (
	// A put does not wait for the one before it: etcd answers a lost put only after 7 seconds.
	pause = 5 * time.Millisecond
	// The leader is killed when each client has had this many answers.
	putsBefore = 100
	patience   = 30 * time.Second
)

// Seen is what a client has seen after the kill.
type Seen struct {
	// Until the first success of a put that began after the kill.
	Millis float64 `json:"millis"`
	// The number of failed puts by their error.
	Errors map[string]int `json:"errors"`
	// Failed puts that began after the first error. They were not under way when the server died.
	LateErrors int `json:"lateErrors"`
}

var (
	mutex    sync.Mutex
	killedAt time.Time
)

func write(endpoints []string, warm *sync.WaitGroup) Seen {
	client, err := clientv3.New(clientv3.Config{Endpoints: endpoints, Logger: zap.NewNop()})
	if err != nil {
		log.Fatal(err)
	}
	seen := Seen{Millis: math.Inf(1), Errors: map[string]int{}}
	var firstErrorAt time.Time
	var open sync.WaitGroup
	successes := 0
	put := func() {
		defer open.Done()
		ctx, cancel := context.WithTimeout(context.Background(), patience)
		defer cancel()
		begunAt := time.Now()
		_, err := client.Put(ctx, "failover", "value")
		mutex.Lock()
		defer mutex.Unlock()
		switch {
		case err != nil && killedAt.IsZero():
			log.Fatal("before the kill: ", err)
		case err != nil:
			seen.Errors[err.Error()]++
			if firstErrorAt.IsZero() {
				firstErrorAt = time.Now()
			} else if begunAt.After(firstErrorAt) {
				seen.LateErrors++
			}
		case killedAt.IsZero():
			if successes++; successes == putsBefore {
				warm.Done()
			}
		case begunAt.After(killedAt):
			seen.Millis = min(seen.Millis, time.Since(killedAt).Seconds()*1000)
		}
	}
	for isBack := false; !isBack; time.Sleep(pause) {
		open.Add(1)
		go put()
		mutex.Lock()
		isBack = !math.IsInf(seen.Millis, 1)
		mutex.Unlock()
	}
	open.Wait()
	return seen
}

func main() {
	pid, err := strconv.Atoi(os.Args[1])
	if err != nil {
		log.Fatal(err)
	}
	// The first client uses all servers in turn. Each other one has only a server that survives.
	clients := [][]string{os.Args[2:]}
	for _, address := range os.Args[3:] {
		clients = append(clients, []string{address})
	}
	var warm, done sync.WaitGroup
	seen := make([]Seen, len(clients))
	for i, endpoints := range clients {
		warm.Add(1)
		done.Add(1)
		go func(i int, endpoints []string) {
			defer done.Done()
			seen[i] = write(endpoints, &warm)
		}(i, endpoints)
	}
	warm.Wait()
	mutex.Lock()
	if err := syscall.Kill(pid, syscall.SIGKILL); err != nil {
		log.Fatal(err)
	}
	killedAt = time.Now()
	mutex.Unlock()
	done.Wait()
	json.NewEncoder(os.Stdout).Encode(seen)
}
