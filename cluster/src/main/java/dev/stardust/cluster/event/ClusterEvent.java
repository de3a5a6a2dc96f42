package dev.stardust.cluster.event;

import com.fasterxml.jackson.annotation.JsonInclude;

/**
 * An event in a host's event log, as {@code stardust events} shows it.
 *
 * @param number the sequence number on its host
 * @param kind {@code vm}, {@code deployment}, {@code volume}, {@code ingress}, {@code host}, {@code cluster} or
 *     {@code request}
 * @param name the name of the object that the event is about, or empty
 * @param by who requested the action, or empty
 * @param vmId the id of the VM that the event is about, or null
 * @param aboutVm whether the name in a request is that of a VM; null for other kinds, and in events of older versions
 */
public record ClusterEvent(
        long number,
        long atMs,
        String kind,
        String name,
        String text,
        String by,
        @JsonInclude(JsonInclude.Include.NON_NULL) String vmId,
        @JsonInclude(JsonInclude.Include.NON_NULL) Boolean aboutVm) {}
