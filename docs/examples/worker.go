// A job queue by gRPC. With arguments it adds these jobs; without, it does jobs until none is left.
//
// Copy it and src/proto/schemas/quorate/v1/quorate.proto into a new directory. Then:
//
//	protoc --go_out=. --go-grpc_out=. quorate.proto
//	go mod init worker && go mod tidy && go build
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"strings"

	"google.golang.org/grpc"

	pb "worker/quoratev1"
)

func main() {
	target := "localhost:5555"
	if targets := os.Getenv("QUORATE_TARGETS"); targets != "" {
		target = strings.Split(targets, ",")[0]
	}
	quorate := pb.NewQuorateClient(must(grpc.Dial(target, grpc.WithInsecure())))
	ctx := context.Background()

	// If this program fails, run it again: the idempotency key prevents a second job.
	for _, job := range os.Args[1:] {
		records := [][]byte{[]byte(job)}
		must(quorate.Append(ctx, &pb.AppendRequest{Stream: "chores", Records: records, IdempotencyKey: job}))
	}
	if len(os.Args) > 1 {
		return
	}

	// If this worker dies, its lease ends, and another worker gets its job.
	lease := must(quorate.GrantLease(ctx, &pb.GrantLeaseRequest{TtlMillis: 30_000})).Lease
	next := &pb.ReceiveRequest{Stream: "chores", Group: "workers", Lease: lease, WaitMillis: 500}
	for {
		records := must(quorate.Receive(ctx, next)).Records
		if len(records) == 0 {
			break
		}
		fmt.Printf("doing %s\n", records[0].Data)
		seqs := []uint64{records[0].Seq}
		must(quorate.Acknowledge(ctx, &pb.AcknowledgeRequest{Stream: "chores", Group: "workers", Lease: lease, Seqs: seqs}))
		must(quorate.KeepAlive(ctx, &pb.LeaseRequest{Lease: lease}))
	}
	must(quorate.RevokeLease(ctx, &pb.LeaseRequest{Lease: lease}))
}

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}
