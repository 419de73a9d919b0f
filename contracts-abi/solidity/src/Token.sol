// SPDX-License-Identifier: Apache-2.0
pragma solidity 0.8.39;

import {State} from "./State.sol";

/// Lets the registry play v1.2.0, and be its own SSV token for that. Approvals are kept and used up;
/// tokens do not move, and every account holds a million.
abstract contract Token is State {
    /// Clusters that are opened while this is on pay in SSV. Turning it off is the upgrade to v2.0.0.
    function setFirstGeneration(bool on) external {
        isFirstGeneration = on;
        // Where the real registry keeps its token's address.
        uint256 slot = uint256(keccak256("ssv.network.storage.main")) + 6;
        assembly ("memory-safe") {
            sstore(slot, address())
        }
    }

    function approve(address spender, uint256 amount) external returns (bool) {
        allowance[msg.sender][spender] = amount;
        return true;
    }

    function balanceOf(address) external pure returns (uint256) {
        return 1_000_000 ether;
    }
}
