package dev.stardust.cluster.membership;

import org.apache.pekko.actor.Address;

/** Reports whether the cluster has declared a host dead. */
public interface HostVerdicts {
    /** Returns true only if the lease of the host with this actor system address has ended in the cluster state. */
    boolean dead(Address artery);
}
