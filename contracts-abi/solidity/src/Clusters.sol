// SPDX-License-Identifier: Apache-2.0
pragma solidity 0.8.39;

import {State} from "./State.sol";
import {Cluster} from "./Words.sol";

/// What happens to a cluster as a whole: liquidation, reactivation, deposits, withdrawals, migration,
/// and reports of its effective balance.
abstract contract Clusters is State {
    function liquidate(address owner, uint64[] calldata operatorIds, Cluster memory cluster) external {
        stop(owner, operatorIds, cluster, false);
    }

    function liquidateSSV(address owner, uint64[] calldata operatorIds, Cluster memory cluster) external {
        stop(owner, operatorIds, cluster, true);
    }

    function stop(address owner, uint64[] calldata operatorIds, Cluster memory cluster, bool legacy) private {
        bytes32 id = knownCluster(owner, operatorIds, cluster);
        if (isLegacyCluster(id) != legacy) revert IncorrectClusterVersion();
        if (!cluster.active) revert ClusterIsLiquidated();
        settle(id, operatorIds, cluster);
        if (msg.sender != owner && !liquidatable(id, operatorIds, cluster)) revert ClusterNotLiquidatable();
        payOut(id, owner, operatorIds, cluster);
    }

    /// Liquidates a settled cluster in the caller's favour. Its effective balance stays on record.
    function payOut(bytes32 id, address owner, uint64[] calldata ids, Cluster memory cluster) private {
        takeFromOperators(ids, cluster.validatorCount);
        uint256 remainder = cluster.balance;
        (cluster.networkFeeIndex, cluster.index, cluster.active, cluster.balance) = (0, 0, false, 0);
        store(id, cluster);
        emit ClusterLiquidated(owner, ids, cluster);
        pay(msg.sender, remainder);
    }

    function reactivate(uint64[] calldata operatorIds, Cluster memory cluster) external payable {
        revive(operatorIds, msg.value, cluster);
    }

    function reactivate(uint64[] calldata operatorIds, uint256 amount, Cluster memory cluster) external {
        revive(operatorIds, amount, cluster);
    }

    function revive(uint64[] calldata ids, uint256 value, Cluster memory cluster) private {
        bytes32 id = knownCluster(msg.sender, ids, cluster);
        if (cluster.active) revert ClusterAlreadyEnabled();
        activate(id, ids, cluster, cluster.balance + value);
        collect(id, value);
        emit ClusterReactivated(msg.sender, ids, cluster);
    }

    /// Starts to charge a cluster at this block.
    function activate(bytes32 id, uint64[] memory ids, Cluster memory cluster, uint256 balance) private {
        cluster.balance = 0;
        cluster.active = true;
        settle(id, ids, cluster);
        cluster.balance = balance;
        addToOperators(ids, cluster.validatorCount);
        if (liquidatable(id, ids, cluster)) revert InsufficientBalance();
        store(id, cluster);
    }

    function deposit(address clusterOwner, uint64[] calldata operatorIds, Cluster memory cluster) external payable {
        credit(clusterOwner, operatorIds, msg.value, cluster);
    }

    function deposit(address owner, uint64[] calldata operatorIds, uint256 amount, Cluster memory cluster) external {
        credit(owner, operatorIds, amount, cluster);
    }

    function credit(address owner, uint64[] calldata ids, uint256 value, Cluster memory cluster) private {
        bytes32 id = knownCluster(owner, ids, cluster);
        cluster.balance += value;
        store(id, cluster);
        collect(id, value);
        emit ClusterDeposited(owner, ids, value, cluster);
    }

    function withdraw(uint64[] calldata operatorIds, uint256 amount, Cluster memory cluster) external {
        bytes32 id = knownCluster(msg.sender, operatorIds, cluster);
        if (isLegacyCluster(id)) revert IncorrectClusterVersion();
        if (cluster.active) settle(id, operatorIds, cluster);
        if (cluster.balance < amount) revert InsufficientBalance();
        cluster.balance -= amount;
        if (cluster.active && liquidatable(id, operatorIds, cluster)) revert InsufficientBalance();
        store(id, cluster);
        emit ClusterWithdrawn(msg.sender, operatorIds, amount, cluster);
        pay(msg.sender, amount);
    }

    /// The balance becomes what is paid now, and an effective balance that was reported before begins to count.
    function migrateClusterToETH(uint64[] calldata operatorIds, Cluster memory cluster) external payable {
        bytes32 id = knownCluster(msg.sender, operatorIds, cluster);
        if (!isLegacyCluster(id)) revert IncorrectClusterVersion();
        bool wasActive = cluster.active;
        if (wasActive) {
            settle(id, operatorIds, cluster);
            takeFromOperators(operatorIds, cluster.validatorCount);
        }
        uint256 refunded = cluster.balance;
        delete paysInTokens[id];
        activate(id, operatorIds, cluster, msg.value);
        emit ClusterMigratedToETH(msg.sender, operatorIds, msg.value, refunded, recordedEther(id, cluster), cluster);
        if (!wasActive) emit ClusterReactivated(msg.sender, operatorIds, cluster);
    }

    /// Charges the cluster at its old effective balance and records the new one. A cluster that lacks the new
    /// collateral is liquidated at once, and the caller gets its balance. There are no oracles here: anyone's
    /// report counts, and the proof is not looked at.
    function updateClusterBalance(
        uint64 blockNum,
        address clusterOwner,
        uint64[] calldata operatorIds,
        Cluster memory cluster,
        uint32 effectiveBalance,
        bytes32[] calldata
    ) external {
        bytes32 id = knownCluster(clusterOwner, operatorIds, cluster);
        uint64 last = reports[id].blockNum;
        if (last != 0 && blockNum <= last) revert StaleUpdate();
        uint256 count = cluster.validatorCount;
        if (effectiveBalance > count * 2048) revert EBExceedsMaximum();
        if (effectiveBalance < count * 32) revert EBBelowMinimum();
        bool isCharged = cluster.active && !paysInTokens[id];
        if (isCharged) settle(id, operatorIds, cluster);
        uint256 weight = (effectiveBalance * FULL_WEIGHT + 31) / 32;
        reports[id] = Report(uint64(weight - count * FULL_WEIGHT), blockNum);
        if (isCharged && liquidatable(id, operatorIds, cluster)) payOut(id, clusterOwner, operatorIds, cluster);
        else store(id, cluster);
        emit ClusterBalanceUpdated(clusterOwner, operatorIds, blockNum, effectiveBalance, cluster);
    }
}
