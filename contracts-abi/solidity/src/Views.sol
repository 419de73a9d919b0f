// SPDX-License-Identifier: Apache-2.0
pragma solidity 0.8.39;

import {State} from "./State.sol";
import {Cluster} from "./Words.sol";

/// What anyone may ask. Cluster views revert on a wrong tuple, as the calls do.
abstract contract Views is State {
    function getVersion() external view returns (string memory) {
        return isFirstGeneration ? "v1.2.0-dev" : "v2.0.0-dev";
    }

    function getValidator(address owner, bytes calldata publicKey) external view returns (bool) {
        return validatorPKs[validatorKey(publicKey, owner)] != 0;
    }

    /// The last word tells whether clusters that pay in ether have used the operator, or may: a legacy operator
    /// is inactive until then, though it is registered.
    function getOperatorById(
        uint64 operatorId
    ) external view returns (address, uint256, uint32, address, bool, bool) {
        Operator storage o = operators[operatorId];
        return (o.owner, o.fee, o.validatorCount, whitelistingContracts[operatorId], o.isPrivate, o.exists && !o.awaitsEther);
    }

    /// The same of the token generation: only legacy operators are active there.
    function getOperatorByIdSSV(
        uint64 operatorId
    ) external view returns (address, uint256, uint32, address, bool, bool) {
        Operator storage o = operators[operatorId];
        return (o.owner, o.isLegacy ? o.fee : 0, 0, whitelistingContracts[operatorId], o.isPrivate, o.exists && o.isLegacy);
    }

    function getOperatorFee(uint64 operatorId) external view returns (uint256) {
        return operators[operatorId].fee;
    }

    function getOperatorEarnings(uint64) external pure returns (uint256) {
        return 0;
    }

    function getOperatorEarningsSSV(uint64) external pure returns (uint256) {
        return 0;
    }

    /// A declared fee can be executed at any time here.
    function getOperatorDeclaredFee(uint64 operatorId) external view returns (bool, uint256, uint64, uint64) {
        DeclaredFee memory declared = declaredFees[operatorId];
        return (declared.open, declared.fee, 0, declared.open ? type(uint32).max : 0);
    }

    function getWhitelistedOperators(
        uint64[] calldata operatorIds,
        address whitelistedAddress
    ) external view returns (uint64[] memory found) {
        uint64[] memory admitted = new uint64[](operatorIds.length);
        uint256 count;
        for (uint256 i; i < operatorIds.length; ++i) {
            if (isWhitelisted(whitelistedAddress, operatorIds[i])) admitted[count++] = operatorIds[i];
        }
        found = new uint64[](count);
        for (uint256 i; i < count; ++i) found[i] = admitted[i];
    }

    /// 0 for SSV, 1 for ether.
    function getClusterAssetType(address owner, uint64[] calldata ids) external view returns (uint8) {
        bytes32 id = clusterId(owner, ids);
        if (clusters[id] == 0) revert ClusterDoesNotExist();
        return paysInTokens[id] ? 0 : 1;
    }

    function getEffectiveBalance(address owner, uint64[] calldata ids, Cluster memory c) external view returns (uint256) {
        bytes32 id = knownCluster(owner, ids, c);
        if (!c.active) revert ClusterIsLiquidated();
        return recordedEther(id, c);
    }

    // Each of the next four says 0 of a cluster that pays in the other asset.

    function getBalance(address owner, uint64[] calldata ids, Cluster memory c) external view returns (uint256) {
        return settledBalance(owner, ids, c, false);
    }

    function getBalanceSSV(address owner, uint64[] calldata ids, Cluster memory c) external view returns (uint256) {
        return settledBalance(owner, ids, c, true);
    }

    function getBurnRate(address owner, uint64[] calldata ids, Cluster memory c) external view returns (uint256) {
        return clusterBurnRate(owner, ids, c, false);
    }

    function getBurnRateSSV(address owner, uint64[] calldata ids, Cluster memory c) external view returns (uint256) {
        return clusterBurnRate(owner, ids, c, true);
    }

    function settledBalance(address owner, uint64[] calldata ids, Cluster memory c, bool legacy) private view returns (uint256) {
        bytes32 id = knownCluster(owner, ids, c);
        if (isLegacyCluster(id) != legacy) return 0;
        if (!c.active) revert ClusterIsLiquidated();
        settle(id, ids, c);
        return c.balance;
    }

    /// Rounded to a wei, where the charge is rounded to a packed unit.
    function clusterBurnRate(address owner, uint64[] calldata ids, Cluster memory c, bool legacy) private view returns (uint256) {
        bytes32 id = knownCluster(owner, ids, c);
        return isLegacyCluster(id) == legacy ? weighted(id, c, burnRate(ids) * PACKING) : 0;
    }

    function isLiquidatable(
        address owner,
        uint64[] calldata operatorIds,
        Cluster memory cluster
    ) external view returns (bool) {
        bytes32 id = knownCluster(owner, operatorIds, cluster);
        if (!cluster.active) return false;
        settle(id, operatorIds, cluster);
        return liquidatable(id, operatorIds, cluster);
    }

    function isLiquidated(
        address owner,
        uint64[] calldata operatorIds,
        Cluster memory cluster
    ) external view returns (bool) {
        knownCluster(owner, operatorIds, cluster);
        return !cluster.active;
    }

    function getNetworkFee() external view returns (uint256) {
        return networkFee;
    }

    function getNetworkEarnings() external pure returns (uint256) {
        return 0;
    }

    function getValidatorsPerOperatorLimit() external view returns (uint32) {
        return validatorsLimit();
    }

    function getMinimumLiquidationCollateral() external view returns (uint256) {
        return minimumCollateral;
    }

    function getLiquidationThresholdPeriod() external view returns (uint64) {
        return minimumBlocksBeforeLiquidation;
    }

    function getMinimumLiquidationCollateralSSV() external view returns (uint256) {
        return minimumCollateral;
    }

    function getLiquidationThresholdPeriodSSV() external view returns (uint64) {
        return minimumBlocksBeforeLiquidation;
    }

    /// The same word for readers of either generation, which expect uint64 or uint256.
    function getMaximumOperatorFee() external pure returns (uint256) {
        return type(uint64).max;
    }

    function getNetworkValidatorsCount() external view returns (uint32) {
        return networkValidatorsCount;
    }
}
