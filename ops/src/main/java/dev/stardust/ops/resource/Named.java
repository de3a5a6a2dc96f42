package dev.stardust.ops.resource;

/** An API response that contains only the name of the object that the operation acted on. */
public record Named(String name) {}
