"""HTTP requests: to one node (`node`), and with failover among several (`failover`)."""
