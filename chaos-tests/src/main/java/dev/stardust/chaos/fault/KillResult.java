package dev.stardust.chaos.fault;

import java.util.List;

/**
 * The result of a migration during which a node was killed.
 *
 * @param outcome a description of the VM's final state and host
 * @param settledMs the time from restarting the killed process until the cluster was consistent
 * @param wrong the failed checks, or empty if all passed
 */
public record KillResult(KillPlan plan, String outcome, long settledMs, List<String> wrong) {}
