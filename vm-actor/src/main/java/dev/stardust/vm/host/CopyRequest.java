package dev.stardust.vm.host;

/**
 * A request to copy a file between a client and a guest.
 *
 * @param toGuest true to copy from the client to the guest, false for the other direction
 * @param path the file's path in the guest
 * @param source identifies the client's file, so that an interrupted copy of it is resumed; empty when copying from
 *     the guest
 * @param sizeBytes the file's size when copying to the guest, otherwise 0
 * @param mode the file's permissions when copying to the guest, otherwise 0
 * @param modifiedMs the file's modification time in milliseconds since 1970 when copying to the guest, otherwise 0
 */
public record CopyRequest(boolean toGuest, String path, String source, long sizeBytes, int mode, long modifiedMs) {}
