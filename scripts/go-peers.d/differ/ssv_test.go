//go:build !newest

package differ

import pb "github.com/libp2p/go-libp2p-pubsub/pb"

// As the module's comm.go reads and writes an RPC.

func decode(raw []byte) (*pb.RPC, error) {
	rpc := new(pb.RPC)
	return rpc, rpc.Unmarshal(raw)
}

func encode(rpc *pb.RPC) ([]byte, error) { return rpc.Marshal() }
