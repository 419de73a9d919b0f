// How duties are named.
/** @import { SlotDuty } from "./types.mjs" */

/**
 * @param {string} role
 * @param {number} slot
 * @param {number} validator
 * @param {number} [part]
 */
export const keyOf = (role, slot, validator, part) => [role, slot, validator, ...(part === undefined ? [] : [part])].join("/");

/** @param {string} key */
export const validatorOfKey = (key) => Number(key.split("/")[2]);

/**
 * The key of the duty that a contribution's key belongs to: a validator has one, whatever its subcommittees.
 * @param {string} key
 */
export const dutyOfKey = (key) => key.split("/").slice(0, 3).join("/");

/**
 * A vote is due once per validator and slot.
 * @param {SlotDuty} duty
 */
export const dutyKey = ({ validator, slot }) => `${slot}/${validator}`;
