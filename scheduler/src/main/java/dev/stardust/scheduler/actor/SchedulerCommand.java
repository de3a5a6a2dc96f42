package dev.stardust.scheduler.actor;

/** A message to the scheduler. */
public interface SchedulerCommand {}
