/** @typedef {{ tx: string, index: number, amount: bigint }} Coin An unspent output (UTXO). */
/** @typedef {{ id: string, transaction: string }} Payment A signed transaction: its id, and its encoding in hexadecimal. */
/**
 * Converts coins, such as "12.5", to base units.
 * @param {string | number} amount
 */
export function coins(amount: string | number): bigint;
/**
 * Writes the 20 bytes of an address as bech32m text (BIP 350).
 * @param {Uint8Array} payload
 */
export function encodeAddress(payload: Uint8Array): string;
/**
 * Reads the 20 bytes of an address, and refuses mistyped ones.
 * @param {string} address
 */
export function decodeAddress(address: string): Buffer<ArrayBuffer>;
/** The base units of one coin. */
export const COIN: 100000000n;
/** A secret key, its public key and its address. */
export class Wallet {
    /**
     * The test wallet of this name in a network that was created with `synod up --seed`.
     * @param {number | bigint} seed
     * @param {string} name
     */
    static seeded(seed: number | bigint, name: string): Wallet;
    /** @param {Uint8Array} secret the 32 bytes of the key; a new key by default */
    constructor(secret?: Uint8Array);
    secret: Buffer<ArrayBuffer>;
    public: Buffer<ArrayBufferLike>;
    address: string;
    /**
     * Signs a transaction that spends `spent`. What is left returns to this wallet.
     * @param {string} chain
     * @param {Coin[]} spent
     * @param {string} to
     * @param {bigint} amount
     * @param {bigint} fee
     * @returns {Payment}
     */
    pay(chain: string, spent: Coin[], to: string, amount: bigint, fee: bigint): Payment;
    /**
     * Like `pay`, for several pairs of an address and an amount.
     * @param {string} chain
     * @param {Coin[]} spent
     * @param {[string, bigint][]} recipients
     * @param {bigint} fee
     * @returns {Payment}
     */
    payMany(chain: string, spent: Coin[], recipients: [string, bigint][], fee: bigint): Payment;
    #private;
}
/**
 * An unspent output (UTXO).
 */
export type Coin = {
    tx: string;
    index: number;
    amount: bigint;
};
/**
 * A signed transaction: its id, and its encoding in hexadecimal.
 */
export type Payment = {
    id: string;
    transaction: string;
};
