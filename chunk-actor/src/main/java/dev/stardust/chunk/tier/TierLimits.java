package dev.stardust.chunk.tier;

/**
 * When chunks move down.
 *
 * @param l2Bytes the size of L2; 0 for that of its file system
 * @param highPercent the usage above which chunks move down
 * @param lowPercent the usage at which they stop moving
 * @param coldAfterS how long an unread chunk stays in each tier
 */
public record TierLimits(long l2Bytes, boolean hasL3, long l3Bytes, int highPercent, int lowPercent, int coldAfterS) {}
