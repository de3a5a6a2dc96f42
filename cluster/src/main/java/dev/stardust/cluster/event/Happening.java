package dev.stardust.cluster.event;

/**
 * An event.
 *
 * @param number counts those of its host
 * @param kind {@code vm}, {@code deployment}, {@code host}, {@code cluster} or {@code request}
 * @param name of what it happened to, or empty
 * @param by who asked for it, or empty
 */
public record Happening(long number, long atMs, String kind, String name, String text, String by) {}
