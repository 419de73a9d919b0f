//go:build newest

package differ

import (
	pb "github.com/libp2p/go-libp2p-pubsub/pb"
	"google.golang.org/protobuf/proto"
)

// As the module's comm.go reads and writes an RPC.

const defaultMaxControlBytes = 512 << 10

func decode(raw []byte) (*pb.RPC, error) {
	if err := pb.ValidateRawRPCControlMessageSize(raw, defaultMaxControlBytes); err != nil {
		return nil, err
	}
	rpc := new(pb.RPC)
	return rpc, proto.Unmarshal(raw, rpc)
}

func encode(rpc *pb.RPC) ([]byte, error) { return proto.Marshal(rpc) }
