/** Commands that look into running brokers or steer them: clients, log levels and leaders. */
package io.millrace.tools.operate;
