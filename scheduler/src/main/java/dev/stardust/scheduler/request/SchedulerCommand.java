package dev.stardust.scheduler.request;

/** A message to the scheduler. */
public interface SchedulerCommand {}
