package dev.stardust.vm.state;

/**
 * A private network, under the cluster state key {@code networks/NAME}. Its members name it in their specs.
 *
 * @param created the creation time, ISO 8601
 */
public record NetworkEntry(String created) {}
