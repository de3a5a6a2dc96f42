package dev.stardust.vm.storage.mirror.core;

/** How much of the data that a standby may lack has been compared or copied. */
public record CopyProgress(long doneBytes, long totalBytes) {}
